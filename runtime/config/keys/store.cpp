// SPDX-License-Identifier: BSD-3-Clause
// The section [store] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

#include <cstdint>

namespace coppice::detail::key_tables {

namespace {

constexpr key store_keys[] = {
    {.name = "file",
     .field = bind<&cluster_config::store, &store_config::file>(),
     .what = "The SQLite file that persists the state of durable actors. It is created on first "
             "use. Its directory also holds its write-ahead log and, with several nodes, the "
             "socket of the process that serves it.",
     .why = "The default is the cluster name plus .db, in the directory of the cluster file.",
     .range = text_length,
     .looks = &file_path,
     .example = "\"/var/lib/shop/shop.db\""},
    {.name = "url",
     .field = bind<&cluster_config::store, &store_config::url>(),
     .what = "The servers that store state instead of a file, for nodes on several machines: "
             "\"etcd://HOST:PORT,HOST:PORT,HOST:PORT\", or the URL of a PostgreSQL database. A "
             "user name may precede the first host, followed by '@'. Names are percent-encoded.",
     .why = "The default store needs no installation but limits the cluster to one machine.",
     .range = text_length,
     .looks = &store_url,
     .example = "\"etcd://10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379\"",
     .agreed = true},
    {.name = "password",
     .field = bind<&cluster_config::store, &store_config::password>(),
     .what = "The environment variable or file holding the password of the user in `url`, not the "
             "password itself. It is read for each connection.",
     .why = "By default no password is configured.",
     .range = text_length,
     .looks = &secret_reference,
     .example = "\"file:/etc/shop/store-password\""},
    {.name = "ca",
     .field = bind<&cluster_config::store, &store_config::ca>(),
     .what = "The PEM certificate of the CA that signed the servers' certificates. Setting it "
             "enables TLS and verifies each server's identity. It overrides any `sslmode` of a "
             "PostgreSQL URL except `verify-ca`.",
     .why = "By default etcd connections are unencrypted, and PostgreSQL connections follow the "
            "URL's options. With `replicas` and TLS, all three files default to store/ beside "
            "tls.ca.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/store-ca.crt\""},
    {.name = "certificate",
     .field = bind<&cluster_config::store, &store_config::certificate>(),
     .what = "The node's client certificate, in PEM, for servers that require one.",
     .why = "By default the node presents no certificate.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/{node}.crt\""},
    {.name = "key",
     .field = bind<&cluster_config::store, &store_config::key>(),
     .what = "The private key of that certificate, in PEM.",
     .why = "It is needed only with `certificate`.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/{node}.key\""},
    {.name = "maintenance",
     .field = bind<&cluster_config::store, &store_config::maintenance>(),
     .what = "For etcd only. True: nodes compact etcd's history, and when etcd is full they "
             "defragment it and clear its alarm. False: the operator does all of this.",
     .why = "Without compaction etcd fills up. Compaction discards the history of all keys, so set "
            "this to false if other applications share the servers or the user lacks etcd's root "
            "role, and start etcd with --auto-compaction-retention.",
     .example = "true"},
    {.name = "replicas",
     .field = bind<&cluster_config::store, &store_config::replicas>(),
     .what = "With 3 or 5, Coppice runs that many etcd members as the store, one beside each of "
             "the first required nodes. 2 and 4 are refused.",
     .why = "A single file is faster, and needs no etcd.",
     .unit = "copies",
     .range = {1, 5},
     .agreed = true},
    {.name = "members",
     .field = bind<&cluster_config::store, &store_config::members>(),
     .what = "The address of each member. It also uses the next port.",
     .why = "By default members stay where they were first started.",
     .range = {0, 5},
     .looks = &host_and_port,
     .example = R"(["10.0.0.1:7379", "10.0.0.2:7381", "10.0.0.3:7383"])"},
    {.name = "port",
     .field = bind<&cluster_config::store, &store_config::port>(),
     .what = "The first of the members' consecutive ports, two for each.",
     .why = "Debian's own etcd service uses 2379.",
     .range = {1, 65'526}},
    {.name = "directory",
     .field = bind<&cluster_config::store, &store_config::directory>(),
     .what = "Holds the members' data directories and the record of their membership.",
     .why = "The default is `file` with the extension .store.",
     .range = text_length,
     .looks = &file_path,
     .example = "\"/var/lib/coppice/members\""},
    {.name = "quota_bytes",
     .field = bind<&cluster_config::store, &store_config::quota_bytes>(),
     .what = "The size at which a member's database refuses writes.",
     .why = "This is etcd's default.",
     .unit = "bytes",
     .range = {1 << 20, std::int64_t{8} << 30}},
    {.name = "early_releases_retired",
     .field = bind<&cluster_config::store, &store_config::early_releases_retired>(),
     .what = "Has no effect.",
     .why = "Cluster files of earlier releases may have it.",
     .example = "true"},
    {.name = "require_standby",
     .field = bind<&cluster_config::store, &store_config::require_standby>(),
     .what = "For PostgreSQL only. True: no commit is acknowledged, and no read is answered, "
             "unless a synchronous standby confirms it. Without such a standby, requests wait.",
     .why = "By default it is true for each URL that lists several hosts, because a failover would "
            "otherwise lose acknowledged commits. It is false for one host, which may have no "
            "standby.",
     .example = "false",
     .agreed = true},
    {.name = "shards",
     .field = bind<&cluster_config::store, &store_config::shards>(),
     .what =
         "In place of `url`: the URLs of several PostgreSQL databases or etcd clusters, over "
         "which the records are spread. The first is the home. Their number and order are "
         "fixed when the store is created. The password and the certificates apply to all of them.",
     .why = "One store is simpler, and is faster until its server is the bottleneck.",
     .range = {0, 16},
     .looks = &store_url,
     .example = R"(["postgresql://db1/shop_0", "postgresql://db2/shop_1"])",
     .agreed = true},
};

}  // namespace

constexpr section store_section = {
    .name = "store",
    .what =
        "Storage for durable actors: one file if all nodes run on one machine, otherwise "
        "servers that every node can reach.",
    .keys = store_keys};

}  // namespace coppice::detail::key_tables
