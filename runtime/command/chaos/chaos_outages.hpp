// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <optional>

namespace coppice::command::chaos {

/// Measures for how long a probe fails: from the start of a failed run to the end of the next
/// successful one. Pure.
class outage_meter {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::milliseconds;

  void record(time_point started, time_point ended, bool passed) {
    longest_wait_ = std::max(longest_wait_,
                             std::chrono::ceil<duration>(ended - failing_since_.value_or(started)));
    if (!passed && !failing_since_) failing_since_ = started;
    if (failing_since_)
      longest_ = std::max(longest_, std::chrono::ceil<duration>(ended - *failing_since_));
    if (!passed) return;
    failing_since_.reset();
    passed_at_ = started;
  }

  /// Whether the latest run has passed, and started no earlier than `time`.
  bool passes_since(time_point time) const {
    return !failing_since_ && passed_at_ && *passed_at_ >= time;
  }
  /// The longest outage since the last `reset`, including one that has not ended.
  duration longest() const noexcept { return longest_; }
  /// Like `longest`, but a successful run counts too: how long a caller would have waited.
  duration longest_wait() const noexcept { return longest_wait_; }
  void reset() noexcept { longest_ = longest_wait_ = {}; }

 private:
  std::optional<time_point> failing_since_, passed_at_;
  duration longest_{0}, longest_wait_{0};
};

}  // namespace coppice::command::chaos
