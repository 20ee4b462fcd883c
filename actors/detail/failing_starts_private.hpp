// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/recent_failures_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

namespace coppice::detail {

/// The actors whose last start has failed. Pure.
///
/// An actor is listed until it starts. If its supervisor stops trying, it stays for `linger_ms`
/// after its last failure. That covers a singleton which fails on one node after another.
class failing_starts {
 public:
  /// After so many consecutive failures, an actor is a problem.
  static constexpr std::uint32_t problem_threshold = 3;
  static constexpr tick linger_ms = 30'000;
  /// Further actors are listed when they fail again after others have made room.
  static constexpr std::size_t max_groups = 64, max_actors_per_group = 16;

  struct streak {
    failure_sample last;
    std::uint32_t failures = 0;  ///< consecutive ones
  };

  void on_failure(failure_sample failure);
  void on_start(const std::string& group, const std::string& path, tick now);
  /// The actor's streak does not expire while the result exists. Null: it has no streak.
  std::shared_ptr<const void> pin(const std::string& group, const std::string& path) const;

  /// The longest streak of each group.
  std::vector<streak> longest(tick now);
  bool empty() const noexcept { return groups_.empty(); }

 private:
  using streaks_by_path = std::map<std::string, std::shared_ptr<streak>>;

  void expire(tick now);

  std::map<std::string, streaks_by_path> groups_;  ///< none is empty
  tick next_expiry_ = 0;
};

}  // namespace coppice::detail
