// SPDX-License-Identifier: BSD-3-Clause
// The section [liveness] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

namespace coppice::detail::key_tables {

namespace {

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
     .what = "The number of other nodes asked at a time whether they hear a suspect peer, and "
             "can relay the connection to it. 0 disables indirect probes and relays.",
     .why = "With three, one can still reply if another shares the broken link and the third has "
            "just died.",
     .unit = "nodes",
     .range = {0, 16}},
    {.name = "indirect_most_ms",
     .field = bind<&cluster_config::liveness, &liveness_config::indirect_most>(),
     .what = "A peer that is silent for this long becomes unreachable even if other nodes hear "
             "it. Must be at least unreachable_after_ms.",
     .why = "A peer is unusable without a direct or relayed connection. Three times "
            "unreachable_after_ms gives the connection time to recover.",
     .range = {50, day},
     .loopback = loopback_liveness.indirect_limit.count()},
    {.name = "bypass_after_ms",
     .field = bind<&cluster_config::liveness, &liveness_config::bypass_after>(),
     .what = "While requests wait for a peer, the node probes it. If a silent peer leaves a probe "
             "unanswered for this long, durable actors and queues fail over to other nodes. "
             "Replicas do so after two thirds of this time. It grows in proportion to a "
             "suspect_after_ms above 1000. 0 disables the bypass of silent peers.",
     .why = "A shorter time lets brief pauses and retransmissions move keys, which repeats "
            "handlers.",
     .range = {0, hour}},
    {.name = "bypass_busy_after_ms",
     .field = bind<&cluster_config::liveness, &liveness_config::bypass_busy_after>(),
     .what = "The same for a peer that still acknowledges data, but has no worker free to answer "
             "the probe. Replicas leave it as soon as they would leave a silent peer. 0 disables "
             "the bypass of such peers.",
     .why = "The peer may be in long handlers, which run again if their keys move. Raise this if "
            "handlers block all workers for longer.",
     .range = {0, hour}},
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

}  // namespace

constexpr section liveness_section = {
    .name = "liveness",
    .what =
        "Failure detection: when a silent peer becomes suspect, then unreachable. Any "
        "received byte counts as a heartbeat.",
    .keys = liveness_keys};

}  // namespace coppice::detail::key_tables
