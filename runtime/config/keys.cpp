// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/keys.hpp>

#include <coppice/actors/detail/assert.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

constexpr std::int64_t KiB = 1 << 10, MiB = 1 << 20, GiB = 1 << 30;
constexpr std::int64_t second = 1'000, minute = 60 * second, hour = 60 * minute, day = 24 * hour;

/// Bytes of a name, entries of a list: nobody needs more, and error texts stay readable.
constexpr number_range name_length{1, 63}, text_length{0, 4'096}, list_length{0, 64};

// ---- [cluster] ----------------------------------------------------------------------------------

constexpr std::string_view profile_words[] = {"default", "loopback"};

constexpr key cluster_keys[] = {
    {.name = "name",
     .field = bind<&cluster_config::cluster, &cluster_identity::name>(),
     .what = "The cluster name. Nodes with different cluster names refuse to connect.",
     .why = "There is no default, so that a mistyped address cannot join two clusters on one "
            "network.",
     .range = name_length,
     .looks = &node_name,
     .example = "\"shop\"",
     .required = true,
     .agreed = true},
    {.name = "profile",
     .field = bind<&cluster_config::cluster, &cluster_identity::profile>(),
     .what = "Selects the defaults: \"default\" for machines on a network, \"loopback\" for a "
             "cluster on one machine. Explicit settings override both.",
     .why = "A healthy network can be silent for a second; on one machine, failures can be "
            "detected sooner.",
     .words = profile_words},
    {.name = "bulk",
     .field = bind<&cluster_config::cluster, &cluster_identity::bulk>(),
     .what = "Path patterns of actors that use the bulk lane. Messages to these actors, and their "
             "replies, do not delay messages to other actors.",
     .why = "The default is one lane because there is no ordering between lanes. Use the bulk "
            "lane only for large messages or high volumes.",
     .range = list_length,
     .looks = &path_pattern,
     .example = "[\"/orders/archive/**\"]",
     .agreed = true},
    {.name = "allow_faults",
     .field = bind<&cluster_config::cluster, &cluster_identity::allow_faults>(),
     .what = "If true, an admin can make a node ignore its peers for a while, as `coppice chaos` "
             "does for the fault `cut`. `coppice status` shows a warning.",
     .why = "A production cluster should not offer a way to partition it."},
};

// ---- [tls] --------------------------------------------------------------------------------------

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

// ---- [[node]] -----------------------------------------------------------------------------------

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
     .why = "By default requests are unauthenticated, so only loopback is allowed.",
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
};

// ---- [limits] -----------------------------------------------------------------------------------

constexpr key limits_keys[] = {
    {.name = "message_bytes",
     .field = bind<&cluster_config::limits, &limits_config::message_bytes>(),
     .what = "The maximum size of a message between nodes. Sending a larger message fails, and a "
             "peer that transmits one anyway is disconnected.",
     .why = "The default far exceeds a typical message, yet one message cannot exhaust memory.",
     .unit = "bytes",
     .range = {KiB, GiB},
     .agreed = true},
    {.name = "send_buffer_bytes",
     .field = bind<&cluster_config::limits, &limits_config::send_buffer_bytes>(),
     .what = "The maximum unacknowledged data per peer, whether sent or queued. The bulk lane "
             "(cluster.bulk) has a second buffer of this size. When the buffer is full, up to "
             "10,000 messages wait in each address's mailbox; further requests fail with "
             "`overloaded` and one-way messages become dead letters. Replies and control messages "
             "for watches and links may fill twice this size, beyond which the session ends. A "
             "message larger than the buffer is sent alone once the buffer is empty.",
     .why = "The default holds about 100,000 small messages, or 70 ms of gigabit traffic.",
     .unit = "bytes",
     .range = {64 * KiB, 4 * GiB}},
    {.name = "ack_every_bytes",
     .field = bind<&cluster_config::limits, &limits_config::ack_every_bytes>(),
     .what = "A node sends an acknowledgement after receiving this many bytes.",
     .why = "The default is a small fraction of the send buffer, so senders do not stall, and "
            "its overhead is negligible.",
     .unit = "bytes",
     .range = {KiB, 64 * MiB}},
    {.name = "ack_every_ms",
     .field = bind<&cluster_config::limits, &limits_config::ack_every>(),
     .what = "The maximum delay before a node acknowledges received data. It must not exceed half "
             "of session_limit_ms, after which a session without acknowledgements ends.",
     .why = "The default frees a sender's memory soon after a burst and costs at most 20 small "
            "frames per second.",
     .range = {1, 10 * second}},
    {.name = "connect_deadline_ms",
     .field = bind<&cluster_config::limits, &limits_config::connect_deadline>(),
     .what = "The timeout for resolving a peer's host name and connecting, after which the node "
             "retries.",
     .why = "The default tolerates losing the first packet twice: TCP retransmits it after one "
            "and three seconds.",
     .range = {10, 10 * minute}},
    {.name = "handshake_deadline_ms",
     .field = bind<&cluster_config::limits, &limits_config::handshake_deadline>(),
     .what = "A connection that is silent for this long during its handshake is closed. Incoming "
             "data restarts the timer, up to four times this value in total.",
     .why = "The default is ample for TLS on a poor network or an overloaded machine, yet keeps "
            "idle connections from accumulating.",
     .range = {10, 10 * minute}},
    {.name = "session_limit_ms",
     .field = bind<&cluster_config::limits, &limits_config::session_limit>(),
     .what = "How long a session outlives its connection. Reconnecting within this time resumes "
             "the session without message loss. Afterwards, requests fail with `disconnected` and "
             "unacknowledged messages become `unconfirmed`.",
     .why = "The default outlasts a switch port restart and is not much longer than it takes to "
            "mark a peer unreachable.",
     .range = {500, hour},  // whether a peer is silent is looked at every 100 ms
     .loopback = 3 * second,
     .agreed = true},
    {.name = "reconnect_first_ms",
     .field = bind<&cluster_config::limits, &limits_config::reconnect_first>(),
     .what = "The backoff before the second connection attempt; the first is immediate. Each "
             "later backoff is randomized and up to twice the previous one.",
     .why = "A restarting node returns within a few such intervals.",
     .range = {1, minute}},
    {.name = "reconnect_most_ms",
     .field = bind<&cluster_config::limits, &limits_config::reconnect_most>(),
     .what = "The maximum backoff between connection attempts.",
     .why = "Even after a day's outage, a peer is found within two seconds, at the cost of one "
            "packet every two seconds.",
     .range = {10, 10 * minute}},
    {.name = "pending_handshakes",
     .field = bind<&cluster_config::limits, &limits_config::pending_handshakes>(),
     .what = "The maximum number of concurrent handshakes. At least two per node are always "
             "allowed. At the limit, a new connection replaces the oldest.",
     .why = "The default limits unauthenticated peers to 64 connections and lets all nodes "
            "connect at once.",
     .unit = "connections",
     .range = {1, 10'000}},
    {.name = "remote_addresses",
     .field = bind<&cluster_config::limits, &limits_config::remote_addresses>(),
     .what = "The maximum number of actor addresses that a node tracks per peer, in each "
             "direction.",
     .why = "The default far exceeds normal use and bounds the memory that a peer can consume.",
     .unit = "addresses",
     .range = {16, 16'777'216}},
    {.name = "pending_asks",
     .field = bind<&cluster_config::limits, &limits_config::pending_asks>(),
     .what = "The maximum number of in-flight requests per peer. Further requests fail with "
             "`limit`.",
     .why = "The default covers one second at 100,000 requests per second.",
     .unit = "asks",
     .range = {1, 10'000'000}},
    {.name = "busy_wait_us",
     .field = bind<&cluster_config::limits, &limits_config::busy_wait_us>(),
     .what = "How long the network thread polls for data before sleeping, provided the previous "
             "data arrived within that time. 0 disables polling.",
     .why = "A local or nearby peer replies within the default, and polling cuts latency to a "
            "third. An unsuccessful poll costs this much CPU time once, and yields to other work "
            "on the core.",
     .unit = "microseconds",
     .range = {0, 10'000}},
};

// ---- [liveness] ---------------------------------------------------------------------------------

constexpr key liveness_keys[] = {
    {.name = "heartbeat_ms",
     .field = bind<&cluster_config::liveness, &liveness_config::heartbeat>(),
     .what = "The interval between heartbeats to a peer when there is no other traffic.",
     .why = "Five small frames per second and peer are negligible, and the liveness timeouts "
            "span a few heartbeats.",
     .range = {10, minute},
     .loopback = loopback_liveness.heartbeat.count(),
     .agreed = true},
    {.name = "suspect_after_ms",
     .field = bind<&cluster_config::liveness, &liveness_config::suspect_after>(),
     .what = "A peer that is silent for this long becomes suspect, and the node probes it through "
             "other nodes. Must be at least three heartbeats.",
     .why = "By default four consecutive heartbeats must be missed, so one retransmission causes "
            "no suspicion.",
     .range = {30, hour},
     .loopback = loopback_liveness.suspect_after.count(),
     .agreed = true},
    {.name = "unreachable_after_ms",
     .field = bind<&cluster_config::liveness, &liveness_config::unreachable_after>(),
     .what = "A peer that is silent for this long, and that no other node hears, becomes "
             "unreachable. Waiting callers are notified. Must exceed suspect_after_ms by at least "
             "two heartbeats.",
     .why = "The default outlasts a switch restart or a swapping process. A dead process is "
            "still detected immediately.",
     .range = {50, day},
     .loopback = loopback_liveness.unreachable_after.count(),
     .agreed = true},
    {.name = "phi_threshold",
     .field = bind<&cluster_config::liveness, &liveness_config::phi_threshold>(),
     .what = "How improbable a silence must be, given the connection's recent history, before the "
             "peer becomes suspect. 8 means one in a hundred million. The threshold only delays "
             "suspicion, and only on connections with jitter.",
     .why = "The default is the customary value for phi-accrual failure detectors.",
     .range = {1, 16},
     .agreed = true},
    {.name = "indirect_probes",
     .field = bind<&cluster_config::liveness, &liveness_config::indirect_probes>(),
     .what = "The number of other nodes asked at a time whether they hear a suspect peer. 0 "
             "disables indirect probes.",
     .why = "With three, one can still reply if another shares the broken link and the third has "
            "just died.",
     .unit = "nodes",
     .range = {0, 16}},
    {.name = "indirect_most_ms",
     .field = bind<&cluster_config::liveness, &liveness_config::indirect_most>(),
     .what = "A peer that is silent for this long becomes unreachable even if other nodes hear "
             "it. Must be at least unreachable_after_ms.",
     .why = "A peer is unusable without a direct connection. Three times unreachable_after_ms "
            "gives the connection time to recover.",
     .range = {50, day},
     .loopback = loopback_liveness.indirect_limit.count()},
    {.name = "memory_keeper",
     .field = bind<&cluster_config::liveness, &liveness_config::memory_keeper>(),
     .what = "If true, each node starts an idle helper process, \"coppice-memory\", that shares "
             "its memory. When the node is killed, the kernel then closes its connections before "
             "freeing its memory.",
     .why = "Normally the kernel frees memory first, at about 14 GiB per second, while peers "
            "wait for replies. Enable this for nodes with many GiB. There are two costs. Until "
            "the memory is freed it stays in use and mapped files stay locked, which can affect "
            "an immediate restart. The helper also keeps the node's initial privileges, even if "
            "the node drops them."},
};

// ---- [log] --------------------------------------------------------------------------------------

constexpr std::string_view severity_words[] = {"trace", "debug", "info", "warning", "error", "off"};
constexpr std::string_view log_format_words[] = {"text", "json"};

constexpr key log_keys[] = {
    {.name = "level",
     .field = bind<&cluster_config::log, &log_config::level>(),
     .what = "The minimum severity that is logged.",
     .why = "The default shows failures and recovery. Child starts are logged at \"debug\".",
     .words = severity_words},
    {.name = "file",
     .field = bind<&cluster_config::log, &log_config::file>(),
     .what = "The log file. It is rotated at 10 MiB, and three old files are kept. After an "
             "external rotation, the node reopens it within a second or on SIGHUP, and from then "
             "on rotates it only at 1 GiB.",
     .why = "The default is standard error, which `coppice up` and systemd collect.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"log/{node}.log\""},
    {.name = "format",
     .field = bind<&cluster_config::log, &log_config::format>(),
     .what = "The record format: \"text\" for people, or \"json\" (one object per line) for "
             "programs.",
     .why = "Logs are usually read by people first.",
     .words = log_format_words},
    {.name = "records_per_second",
     .field = bind<&cluster_config::log, &log_config::records_per_second>(),
     .what = "The rate limit for each kind of record. The next record written reports how many "
             "were suppressed.",
     .why = "The limit keeps a burst of crashes from flooding the log.",
     .unit = "records",
     .range = {1, 1'000'000}},
};

// ---- [trace] ------------------------------------------------------------------------------------

constexpr key trace_keys[] = {
    {.name = "url",
     .field = bind<&cluster_config::trace, &trace_config::url>(),
     .what = "The full endpoint that receives spans, as OTLP over HTTP with JSON.",
     .why = "Without it, each node keeps its recent spans for the dashboard only.",
     .range = text_length,
     .looks = &collector_url,
     .example = "\"http://127.0.0.1:4318/v1/traces\""},
    {.name = "sample",
     .field = bind<&cluster_config::trace, &trace_config::sample>(),
     .what = "The fraction of requests that are traced. In addition, each node traces up to 100 "
             "requests per second whose `traceparent` header asks for it.",
     .why = "By default, only callers start traces.",
     .range = {0, 1}},
};

// ---- [http] -------------------------------------------------------------------------------------

constexpr key http_keys[] = {
    {.name = "connections",
     .field = bind<&cluster_config::http, &http_config::connections>(),
     .what = "The maximum number of concurrent HTTP connections. At the limit, a new connection "
             "replaces the longest-idle one, or else the oldest unfinished request.",
     .why = "The default is sized for scrapers, probes and a few operators.",
     .unit = "connections",
     .range = {1, 10'000}},
    {.name = "body_bytes",
     .field = bind<&cluster_config::http, &http_config::body_bytes>(),
     .what = "The maximum size of a request body.",
     .why = "Every supported request is smaller than 1 KiB.",
     .unit = "bytes",
     .range = {KiB, 16 * MiB}},
    {.name = "request_deadline_ms",
     .field = bind<&cluster_config::http, &http_config::request_deadline>(),
     .what = "The timeout for receiving a request, from its first byte to its last.",
     .why = "The default tolerates slow networks but disconnects clients that trickle data.",
     .range = {100, 10 * minute}},
    {.name = "idle_ms",
     .field = bind<&cluster_config::http, &http_config::idle>(),
     .what = "How long a connection may be idle between two requests.",
     .why = "The default exceeds common scrape intervals, so scrapers need not reconnect.",
     .range = {100, hour}},
};

// ---- [[allow]] ----------------------------------------------------------------------------------

constexpr key allow_keys[] = {
    {.name = "roles",
     .field = bind<&cluster_config::allow, &allow_rule::roles>(),
     .what = "The rule applies to senders on nodes with any of these roles.",
     .why = "There is no default: a rule for all roles must list them.",
     .range = {1, 64},
     .looks = &label,
     .example = "[\"intake\"]",
     .required = true,
     .agreed = true},
    {.name = "paths",
     .field = bind<&cluster_config::allow, &allow_rule::paths>(),
     .what = "Path patterns of the actors that these nodes may send to.",
     .why = "There is no default: a rule must name its targets.",
     .range = {1, 64},
     .looks = &path_pattern,
     .example = "[\"/orders/stock/**\"]",
     .required = true,
     .agreed = true},
    {.name = "events",
     .field = bind<&cluster_config::allow, &allow_rule::events>(),
     .what = "Name patterns of the events (message types) that may be sent.",
     .why = "An actor always rejects message types that it does not accept.",
     .range = {1, 64},
     .looks = &event_pattern,
     .example = "[\"shop.*\"]",
     .agreed = true},
};

// ---- [actors] -----------------------------------------------------------------------------------

constexpr key actors_keys[] = {
    {.name = "own_threads",
     .field = bind<&cluster_config::actors, &actors_config::own_threads>(),
     .what = "The maximum number of actors per node with a dedicated thread (the child option "
             "`own_thread`). Further such actors fail to start.",
     .why = "Dedicated threads are for blocking code, such as database clients. The default is a "
            "few dozen because each costs memory and scheduling time.",
     .unit = "threads",
     .range = {0, 10'000}},
    {.name = "pending_asks",
     .field = bind<&cluster_config::actors, &actors_config::pending_asks>(),
     .what = "The maximum number of concurrent waits per actor, for replies, pauses or mailbox "
             "space. Further waits fail with `limit`.",
     .why = "The default covers one second at 100,000 requests per second; more suggests a loop "
            "that never waits.",
     .unit = "asks",
     .range = {1, 10'000'000}},
    {.name = "mailbox_bytes",
     .field = bind<&cluster_config::actors, &actors_config::mailbox_bytes>(),
     .what = "The maximum total size of the messages in an actor's mailbox, unless the actor's "
             "options override it.",
     .why = "The default far exceeds normal backlogs, and keeps a slow receiver of large "
            "messages from exhausting memory.",
     .unit = "bytes",
     .range = {64 * KiB, 1'024 * GiB}},
};

// ---- [store] ------------------------------------------------------------------------------------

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
             "enables TLS and verifies each server's identity.",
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
     .what = "For etcd and PostgreSQL. True declares that no process of release 0.3 or earlier "
             "runs on this store, or will again. Indexes and the catalog then need no scan after "
             "a full stop.",
     .why = "Those releases write records without updating indexes, and servers cannot always "
            "prove that none has run. A store file and a replicated store need no declaration.",
     .example = "true"},
};

// ---- [[queue]] ----------------------------------------------------------------------------------

constexpr number_range kafka_name_length{0, 249};

constexpr key queue_keys[] = {
    {.name = "name",
     .field = bind<&cluster_config::queues, &queue_config::name>(),
     .what = "The queue's id in the program. On RabbitMQ, the queue is named "
             "`<cluster>.<name>`.",
     .why = "There is no default because the name selects the queue to configure.",
     .range = name_length,
     .looks = &label,
     .example = "\"hooks\"",
     .required = true,
     .agreed = true},
    {.name = "url",
     .field = bind<&cluster_config::queues, &queue_config::url>(),
     .what = "The servers of a RabbitMQ cluster: \"amqp://USER@HOST:PORT,HOST:PORT/VHOST\", or "
             "amqps:// for TLS. The user defaults to guest and the port to 5672 (5671 with TLS). "
             "Or the bootstrap servers of a Kafka cluster: \"kafka://USER@HOST:PORT,HOST:PORT\", "
             "or kafka+ssl:// for TLS. A user turns on SASL, and the port defaults to 9092. "
             "Names are percent-encoded, and options are not accepted.",
     .why = "It has no default: without this section the queue is kept in the store.",
     .range = text_length,
     .looks = &broker_url,
     .example = "\"kafka+ssl://shop@kafka-1.example:9093,kafka-2.example:9093\"",
     .required = true,
     .agreed = true},
    {.name = "password",
     .field = bind<&cluster_config::queues, &queue_config::password>(),
     .what = "The environment variable or file holding the password of the user in `url`, not the "
             "password itself. For RabbitMQ, it is read for each connection.",
     .why = "For RabbitMQ, the default is guest, which a newly installed broker accepts only from "
            "its own machine. Kafka has no default.",
     .range = text_length,
     .looks = &secret_reference,
     .example = "\"env:HOOKS_PASSWORD\""},
    {.name = "ca",
     .field = bind<&cluster_config::queues, &queue_config::ca>(),
     .what = "For amqps:// and kafka+ssl://, the PEM certificate of the CA that signed the "
             "servers' certificates.",
     .why = "There is no default because trust must be configured explicitly.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/broker-ca.crt\""},
    {.name = "certificate",
     .field = bind<&cluster_config::queues, &queue_config::certificate>(),
     .what = "The node's client certificate, in PEM, for servers that require one.",
     .why = "By default the node presents no certificate.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/{node}.crt\""},
    {.name = "key",
     .field = bind<&cluster_config::queues, &queue_config::key>(),
     .what = "The private key of that certificate, in PEM.",
     .why = "It is needed only with `certificate`.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/{node}.key\""},
    {.name = "topic",
     .field = bind<&cluster_config::queues, &queue_config::topic>(),
     .what = "For Kafka, the topic that holds the queue's messages. Nodes do not create it.",
     .why = "The default is `<cluster>.<name>`, so that clusters do not share a topic by accident.",
     .range = kafka_name_length,
     .looks = &kafka_name,
     .example = "\"hooks\"",
     .agreed = true},
    {.name = "group",
     .field = bind<&cluster_config::queues, &queue_config::group>(),
     .what = "For Kafka, the consumer group that the nodes form. No other program may join it.",
     .why = "The default is `<cluster>.<name>`, so that each queue has its own offsets.",
     .range = kafka_name_length,
     .looks = &kafka_name,
     .example = "\"shop-hooks\"",
     .agreed = true},
    {.name = "sasl",
     .field = bind<&cluster_config::queues, &queue_config::sasl>(),
     .what = "For Kafka, the SASL mechanism with which the user in `url` logs in. SCRAM with Kafka "
             "4 needs librdkafka 2.6.1.",
     .why = "The default is plain, which sends the password unencrypted unless `url` is "
            "kafka+ssl://.",
     .range = text_length,
     .looks = &sasl_mechanism,
     .example = "\"scram-sha-512\""},
    {.name = "generation",
     .field = bind<&cluster_config::queues, &queue_config::generation>(),
     .what = "For Kafka, raise this after the topic was recreated, or to replay it. Nodes then "
             "disregard the offsets that the store knows as processed, and durable consumers "
             "apply the records again.",
     .why = "Offsets identify records only while the topic is neither recreated nor truncated.",
     .unit = "generations",
     .range = {0, 1'000'000'000},
     .agreed = true},
    {.name = "properties",
     .field = bind<&cluster_config::queues, &queue_config::properties>(),
     .what = "For Kafka, further librdkafka properties. Those that would break a delivery "
             "guarantee are refused.",
     .why = "Nodes set the properties that they depend on, and leave the rest at their defaults.",
     .range = list_length,
     .looks = &client_property,
     .example = "[\"compression.type=lz4\"]"},
};

// ---- all of them --------------------------------------------------------------------------------

constexpr section all_sections[] = {
    {.name = "cluster", .required = true, .what = "Cluster-wide settings.", .keys = cluster_keys},
    {.name = "tls",
     .what = "Nodes authenticate each other with mutual TLS 1.3. Set either `insecure = true` or "
             "all of `ca`, `certificate` and `key`.",
     .keys = tls_keys},
    {.name = "node",
     .repeated = true,
     .required = true,
     .entries = {1, 256},
     .what =
         "One entry per node, or per range of nodes. Nodes form a full mesh, which limits their "
         "number.",
     .keys = node_keys,
     .count = [](const cluster_config& config) { return config.nodes.size(); },
     .append = [](cluster_config& config) { config.nodes.emplace_back(); }},
    {.name = "limits",
     .what = "Limits on traffic between nodes. Each applies per peer.",
     .keys = limits_keys},
    {.name = "liveness",
     .what = "Failure detection: when a silent peer becomes suspect, then unreachable. Any "
             "received byte counts as a heartbeat.",
     .keys = liveness_keys},
    {.name = "log",
     .what = "Logging on each node. Actors never block on it: up to 4 MiB of records are buffered "
             "for a slow disk or reader. Further records are dropped, counted in "
             "`coppice_log_records_dropped_total` and reported with the next record. Buffered "
             "records are lost if the process crashes or is killed.",
     .keys = log_keys},
    {.name = "trace", .what = "Tracing on each node.", .keys = trace_keys},
    {.name = "http",
     .what = "Limits of each node's HTTP server. Its address is set by node.http.",
     .keys = http_keys},
    {.name = "allow",
     .repeated = true,
     .entries = {0, 1'000},
     .what = "Authorization rules, one per entry. A message that no rule allows fails with "
             "`denied`. If there are no rules, every node may send any message to any actor "
             "except the runtime's own.",
     .keys = allow_keys,
     .count = [](const cluster_config& config) { return config.allow.size(); },
     .append = [](cluster_config& config) { config.allow.emplace_back(); }},
    {.name = "actors", .what = "Limits on the actors of each node.", .keys = actors_keys},
    {.name = "store",
     .what = "Storage for durable actors: one file if all nodes run on one machine, otherwise "
             "servers that every node can reach.",
     .keys = store_keys},
    {.name = "queue",
     .repeated = true,
     .entries = {0, 1'000},
     .what = "One entry per queue whose messages are kept on a broker. All other queues use the "
             "store.",
     .keys = queue_keys,
     .count = [](const cluster_config& config) { return config.queues.size(); },
     .append = [](cluster_config& config) { config.queues.emplace_back(); }},
};

}  // namespace

std::span<const section> sections() { return all_sections; }

const section* find_section(std::string_view name) {
  const auto found = std::find_if(std::begin(all_sections), std::end(all_sections),
                                  [name](const section& s) { return s.name == name; });
  return found == std::end(all_sections) ? nullptr : found;
}

const key* find_key(const section& in, std::string_view name) {
  const auto found =
      std::find_if(in.keys.begin(), in.keys.end(), [name](const key& k) { return k.name == name; });
  return found == in.keys.end() ? nullptr : &*found;
}

const key& key_at(std::string_view path) {
  const std::size_t dot = std::min(path.find('.'), path.size());
  const section* in = find_section(path.substr(0, dot));
  const key* found = in && dot < path.size() ? find_key(*in, path.substr(dot + 1)) : nullptr;
  require(found != nullptr, "a key is asked for that is in no table of the config");
  return *found;
}

cluster_config defaults(cluster_profile profile) {
  cluster_config out;
  if (profile == cluster_profile::loopback)
    for (const section& s : all_sections)
      for (const key& k : s.keys)
        if (k.loopback && !s.repeated) k.field.set(out, 0, *k.loopback);
  out.cluster.profile = profile;
  return out;
}

std::string header_of(const section& of) {
  return (of.repeated ? "[[" : "[") + std::string{of.name} + (of.repeated ? "]]" : "]");
}

std::string_view unit_of(const key& of) {
  return of.field.duration ? std::string_view{"milliseconds"} : of.unit;
}

value default_of(const section& in, const key& of, cluster_profile profile) {
  cluster_config config = defaults(profile);
  if (in.repeated) in.append(config);
  return of.field.get(config, 0);
}

bool is_none(const value& of) {
  if (const auto* text = std::get_if<std::string>(&of)) return text->empty();
  if (const auto* texts = std::get_if<std::vector<std::string>>(&of)) return texts->empty();
  if (const auto* count = std::get_if<node_count>(&of)) return count->max == 0;
  return false;
}

}  // namespace coppice::detail
