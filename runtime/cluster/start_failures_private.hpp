// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

namespace coppice {

/// Decides when a node gives up on starting a singleton. Pure.
///
/// Each node announces a rank for the singleton, and only the nodes with the lowest rank run it. A
/// node that gives up takes a rank above all others. So the singleton stays where it has started,
/// and one that starts nowhere visits the nodes in turn, each time for twice as long.
class start_failures {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  explicit start_failures(std::uint32_t declared_rank = 0) : rank_(declared_rank) {}

  void report(bool failed, time_point now) {
    if (failed && !failing_since_) failing_since_ = now;
    if (failed) return;
    failing_since_.reset();
    patience_ = first_patience;
  }
  bool is_due(time_point now) const { return failing_since_ && now - *failing_since_ >= patience_; }
  void give_up(std::uint64_t highest_other_rank) {
    rank_ = std::max(rank_, highest_other_rank) + 1;
    failing_since_.reset();
    patience_ = std::min(2 * patience_, longest_patience);
  }
  std::uint64_t rank() const noexcept { return rank_; }

 private:
  static constexpr std::chrono::seconds first_patience{2}, longest_patience{64};

  std::optional<time_point> failing_since_;
  std::chrono::seconds patience_ = first_patience;
  std::uint64_t rank_;
};

}  // namespace coppice
