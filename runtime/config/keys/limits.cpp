// SPDX-License-Identifier: BSD-3-Clause
// The section [limits] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

namespace coppice::detail::key_tables {

namespace {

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
             "`overloaded` and one-way messages use the mailbox reserve or become dead letters. "
             "Replies and control messages "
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
    {.name = "memory_bytes",
     .field = bind<&cluster_config::limits, &limits_config::memory_bytes>(),
     .what = "The memory that each node may use, including its child processes. Near this limit or "
             "that of its cgroup, a node passivates idle actors, and then refuses new requests "
             "with `overloaded`. A limit must be at least 16 MiB. With -1, only the cgroup's limit "
             "applies. With 0, the node ignores both.",
     .why =
         "Containers and service managers set a cgroup limit, at which the kernel kills the node.",
     .unit = "bytes",
     .range = {-1, 65'536 * GiB}},
};

}  // namespace

constexpr section limits_section = {
    .name = "limits",
    .what = "Limits on a node's memory, and on its traffic with each peer.",
    .keys = limits_keys};

}  // namespace coppice::detail::key_tables
