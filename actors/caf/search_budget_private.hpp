// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>

namespace coppice::detail {

/// Decides how long an idle worker looks for work before it sleeps. A long search saves a wakeup if
/// another worker is about to share jobs. If the next job comes from a disk or another process, it
/// only keeps that process off the core. A worker therefore searches long while at least two
/// thirds of its long searches succeed, and otherwise only to probe. Pure.
class search_budget {
 public:
  /// About 30 us, roughly the cost of sleeping and waking. A supervisor that stops 100,000 children
  /// schedules 512 at a time; with a quarter of the rounds, the helping worker slept in between and
  /// the stop took 10% longer.
  static constexpr int long_rounds = 128;
  static constexpr int short_rounds = 2;
  static constexpr int probe_interval = 32;

  /// The number of attempts to find a job in the next search.
  int rounds() const noexcept { return is_long() ? long_rounds : short_rounds; }

  /// `found_after`: the number of failed attempts before a job was found.
  void on_success(int found_after) noexcept {
    if (found_after >= short_rounds) credit_ = std::min(credit_ + 1, max_credit);
  }
  void on_failure() noexcept {
    short_searches_ = is_long() ? 0 : short_searches_ + 1;
    credit_ = std::max(credit_ - failure_cost, 0);
  }

 private:
  static constexpr int max_credit = 8, failure_cost = 2;

  bool is_long() const noexcept { return credit_ > 0 || short_searches_ >= probe_interval; }

  int credit_ = max_credit;
  int short_searches_ = 0;  ///< since the last long one that failed
};

}  // namespace coppice::detail
