// SPDX-License-Identifier: BSD-3-Clause
// The section [[node]] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

#include <coppice/runtime/config/app_table_private.hpp>

namespace coppice::detail::key_tables {

namespace {

constexpr key node_keys[] = {
    {.name = "name",
     .field = bind<&cluster_config::nodes, &node_config::name>(),
     .what = "The node's name, as used in paths, logs and its certificate.",
     .why = "There is no default because a process selects its node by name.",
     .range = name_length,
     .looks = &node_name,
     .example = "\"alpha\"",
     .required = true,
     .agreed = true},
    {.name = "address",
     .field = bind<&cluster_config::nodes, &node_config::address>(),
     .what = "The address that peers connect to. The node also listens there unless `listen` is "
             "set. Loopback addresses and Unix sockets are for a cluster on one machine: use them "
             "for all nodes or none.",
     .why = "There is no default because each node needs a unique address.",
     .range = {1, 300},
     .looks = &peer_address,
     .example = "\"127.0.0.1:7101\"",
     .required = true,
     .agreed = true},
    {.name = "listen",
     .field = bind<&cluster_config::nodes, &node_config::listen>(),
     .what = "The address to bind, if it differs from `address`. Set it behind a NAT or a "
             "container's mapped port, or if the host name resolves to loopback, as in Debian's "
             "/etc/hosts. \"0.0.0.0:PORT\" binds all IPv4 addresses.",
     .why = "By default a node binds only `address`.",
     .range = {1, 300},
     .looks = &listen_address,
     .example = "\"0.0.0.0:7101\""},
    {.name = "zone",
     .field = bind<&cluster_config::nodes, &node_config::zone>(),
     .what = "The node's rack, hall or site. Requests prefer replicas in the caller's zone.",
     .why = "By default all nodes are in one zone.",
     .range = name_length,
     .looks = &label,
     .example = "\"hall-2\"",
     .agreed = true},
    {.name = "roles",
     .field = bind<&cluster_config::nodes, &node_config::roles>(),
     .what = "Roles determine what the program runs on the node and which [[allow]] rules apply. "
             "The role \"admin\" may send any message to any actor, including the runtime's, "
             "regardless of [[allow]]. With http_tls it also has full access over HTTP.",
     .why = "By default a node has no roles and none of their permissions.",
     .range = list_length,
     .looks = &label,
     .example = "[\"intake\"]",
     .agreed = true},
    {.name = "program",
     .field = bind<&cluster_config::nodes, &node_config::program>(),
     .what = "The executable that `coppice up` starts for the node. A name without '/' is looked "
             "up in PATH.",
     .why = "It is optional because other tools can also start nodes.",
     .range = text_length,
     .looks = &program_path,
     .example = "\"./orders\""},
    {.name = "arguments",
     .field = bind<&cluster_config::nodes, &node_config::arguments>(),
     .what = "Arguments passed to the program in addition to the cluster file and node name.",
     .why = "Most programs need none.",
     .range = {0, 256},
     .looks = &free_text,
     .example = "[\"--workers\", \"2\"]"},
    {.name = "http",
     .field = bind<&cluster_config::nodes, &node_config::http>(),
     .what = "The HTTP address for health checks, metrics and `coppice` commands. A non-loopback "
             "address requires http_token or http_tls.",
     .why = "No HTTP port is opened unless you configure one.",
     .range = {1, 300},
     .looks = &host_and_port,
     .example = "\"127.0.0.1:8101\""},
    {.name = "http_token",
     .field = bind<&cluster_config::nodes, &node_config::http_token>(),
     .what = "The environment variable or file holding the token that HTTP clients must present, "
             "not the token itself. It is read on demand. With http_tls it is required only for "
             "full access without an admin's certificate.",
     .why = "Without it, a node generates a token for changes and stored data, and any local user "
            "may read the rest.",
     .range = text_length,
     .looks = &secret_reference,
     .example = "\"env:SHOP_HTTP_TOKEN\""},
    {.name = "http_tls",
     .field = bind<&cluster_config::nodes, &node_config::http_tls>(),
     .what =
         "If true, HTTP uses TLS 1.3 with the certificates from [tls]. Reading requires a "
         "client certificate signed by the CA for a name in this cluster. Changes and "
         "stored data also require either http_token or the certificate of a node with the role "
         "\"admin\".",
     .why = "HTTP usually stays on loopback, where it cannot be intercepted, and most probes and "
            "scrapers have no certificate."},
    {.name = "health",
     .field = bind<&cluster_config::nodes, &node_config::health>(),
     .what = "A plain HTTP address that serves only /health/live and /health/ready, for probes and "
             "load balancers. It takes no credentials, and reveals no names or causes.",
     .why = "No health port is opened unless you configure one.",
     .range = {1, 300},
     .looks = &host_and_port,
     .example = "\"127.0.0.1:8090\""},
    {.name = "directory",
     .field = bind<&cluster_config::nodes, &node_config::directory>(),
     .what = "The working directory in which `coppice up` starts the program.",
     .why = "The default is the working directory of `coppice up`.",
     .range = text_length,
     .looks = &file_path,
     .example = "\"run/alpha\""},
    {.name = "count",
     .field = bind<&cluster_config::nodes, &node_config::count>(),
     .what = "Makes the entry a range of `max` nodes. In its other values, `{n}` is a node's "
             "number, from 0, and `{7200+n}` is a sum. The first `min` nodes must run. The others "
             "may start and stop at any time, without a restart of their peers.",
     .why = "By default an entry is one node, which must run.",
     .range = {0, 256},
     .example = "{ min = 2, max = 32 }"},
    {.name = "app",
     .field = bind<&cluster_config::nodes, &node_config::app>(),
     .what =
         "The node's values for the program's own options. Each replaces the same key of [app]. "
         "In a range, write a sum in quotes: \"{8080+n}\".",
     .why = "By default only [app] applies.",
     .range = {0, max_app_bytes},
     .example = "{ port = 8080 }"},
};

}  // namespace

constexpr section node_section = {
    .name = "node",
    .repeated = true,
    .required = true,
    .entries = {1, 256},
    .what =
        "One entry per node, or per range of nodes. Nodes form a full mesh, which limits their "
        "number.",
    .keys = node_keys,
    .count = [](const cluster_config& config) { return config.nodes.size(); },
    .append = [](cluster_config& config) { config.nodes.emplace_back(); }};

}  // namespace coppice::detail::key_tables
