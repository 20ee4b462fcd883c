// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/supervision/groups/placement_state_private.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <span>

namespace coppice::detail {

/// Decides when a host with a better rank has stayed up for long enough to take a group from this
/// node. Pure. A process does not know how its predecessors have ended, so its peers count for it.
///
/// A host is *lost* if it stops being a host without a drain: it has crashed, is unreachable, or
/// has lost the store. So is one that could not start the singleton. Each loss doubles the time.
class probation {
 public:
  static constexpr tick shortest_ms = 1'000, longest_ms = 256'000;
  /// A host's losses are forgotten once it has been a host for this long.
  static constexpr tick memory_ms = 600'000;

  /// `members`: this node first. Only those with a better rank are followed.
  void observe(std::span<const placement_member> members, tick now);

  bool has_passed(std::uint32_t node) const;
  /// Whether a host will pass if only time goes by.
  bool needs_time() const noexcept { return needs_time_; }

 private:
  /// One host, from its arrival until it is lost or drained.
  struct stay {
    std::uint64_t epoch = 0;
    tick began = 0;
    std::optional<tick> steady_since{};  ///< it was ready then, and has not been suspect since
    bool has_passed = false;
  };
  struct record {
    tick required_ms = shortest_ms;
    std::optional<stay> current{};
  };

  static void end_stay(record& of, bool is_loss, tick now);
  void follow(const placement_member& host, tick now);

  std::map<std::uint32_t, record> records_;  ///< by node
  bool needs_time_ = false;
};

}  // namespace coppice::detail
