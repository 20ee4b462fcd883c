// SPDX-License-Identifier: BSD-3-Clause
// The section [actors] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

namespace coppice::detail::key_tables {

namespace {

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
            "messages from exhausting memory. Under a memory limit, it is at most a tenth of that.",
     .unit = "bytes",
     .range = {64 * KiB, 1'024 * GiB}},
    {.name = "mailbox_reserve_bytes",
     .field = bind<&cluster_config::actors, &actors_config::mailbox_reserve_bytes>(),
     .what = "The memory that a node's mailboxes share for bursts of one-way messages beyond the "
             "default `capacity`. With 0, that capacity is exact.",
     .why = "The default holds four million small messages. A node lowers it to a quarter of its "
            "memory limit, but uses any other value as given.",
     .unit = "bytes",
     .range = {0, 1'024 * GiB}},
};

}  // namespace

constexpr section actors_section = {
    .name = "actors", .what = "Limits on the actors of each node.", .keys = actors_keys};

}  // namespace coppice::detail::key_tables
