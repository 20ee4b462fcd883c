// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/replica_entry.hpp>
#include <coppice/runtime/process/detail/isolated_class.hpp>

namespace coppice {

/// The limits of each process of `children::isolated`, which runs replicas in child processes, for
/// code that can crash or hang. See docs/concepts/processes.md.
///
///     coppice::ref<resize> thumbnails = top.isolated<resizer>(
///         {.id = "thumbnails", .replicas = 4, .max_in_flight = 1},
///         {.handler_limit = 5s, .memory_bytes = 512 << 20}, quality, catalog);
///
/// A crash fails only the requests that its process had begun. This is no security sandbox.
using isolation_options = detail::isolation_options;

/// Runs the replica if this process was started for one, and otherwise does nothing. Each
/// replica's process runs `main` again, until it would create a node or a system. Call this before
/// work that must not be repeated. In a replica's process it does not return.
inline void run_if_isolated() { detail::enter_replica(); }

}  // namespace coppice
