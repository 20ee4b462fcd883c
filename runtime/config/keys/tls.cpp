// SPDX-License-Identifier: BSD-3-Clause
// The section [tls] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

namespace coppice::detail::key_tables {

namespace {

constexpr key tls_keys[] = {
    {.name = "ca",
     .field = bind<&cluster_config::tls, &tls_config::ca>(),
     .what = "The PEM certificate of the CA that signed every node's certificate. An intermediate "
             "CA works without its root. Requires `certificate` and `key`.",
     .why = "There is no default because the CA determines which nodes may join.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/ca.crt\""},
    {.name = "certificate",
     .field = bind<&cluster_config::tls, &tls_config::certificate>(),
     .what = "The node's own certificate, in PEM. It must name the node.",
     .why = "Like `ca`, it has no default.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/{node}.crt\""},
    {.name = "key",
     .field = bind<&cluster_config::tls, &tls_config::key>(),
     .what = "The private key of that certificate, in PEM.",
     .why = "Like `ca`, it has no default.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/{node}.key\""},
    {.name = "insecure",
     .field = bind<&cluster_config::tls, &tls_config::insecure>(),
     .what = "If true, disables TLS. Traffic is unencrypted, and any peer that can connect can "
             "impersonate any node.",
     .why = "Disabling encryption must be an explicit choice.",
     .agreed = true},
    {.name = "crl",
     .field = bind<&cluster_config::tls, &tls_config::crl>(),
     .what = "The PEM list of revoked certificates, which `coppice cert revoke` writes.",
     .why = "A node does not start without the file, so there is no default.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/ca.crl\""},
};

}  // namespace

constexpr section tls_section = {
    .name = "tls",
    .what =
        "Nodes authenticate each other with mutual TLS 1.3. Set either `insecure = true` or "
        "all of `ca`, `certificate` and `key`.",
    .keys = tls_keys};

}  // namespace coppice::detail::key_tables
