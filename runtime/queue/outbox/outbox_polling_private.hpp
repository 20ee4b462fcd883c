// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>

/// How often a node looks for outbox rows and reminders that nobody has told it about. The times
/// are in milliseconds; `nodes` is the size of the cluster.
namespace coppice::detail {

/// A node without peers loses a notification only with its process, and scans when it starts.
constexpr std::int64_t outbox_poll_interval(std::size_t nodes) noexcept {
  return nodes > 1 ? 1'000 : 600'000;
}

/// Groups without an inbox take turns, so that each is checked within this many polls.
constexpr std::size_t polls_per_round(std::size_t nodes) noexcept { return nodes > 1 ? 4 : 1; }

/// Reminders that are due later than this are left to a later poll, and cost nothing meanwhile.
constexpr std::int64_t reminder_horizon(std::size_t nodes) noexcept {
  return 2 * outbox_poll_interval(nodes) * static_cast<std::int64_t>(polls_per_round(nodes));
}

}  // namespace coppice::detail
