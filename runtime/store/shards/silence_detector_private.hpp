// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <utility>

namespace coppice::store {

/// Decides when a shard is probed, and whether its answer is overdue. The limit follows the latency
/// of the previous probe, so that a shard which is only slow is not left out for good. It counts
/// intervals and not time, because the shard is not to blame for a pause of this process. Pure.
class silence_detector {
 public:
  static constexpr std::chrono::milliseconds interval{500};

  /// Call it once in each interval. True: send a probe now.
  bool on_interval() noexcept {
    if (!std::exchange(is_probing_, true)) return true;
    waited_ = std::min(waited_ + 1, longest_limit);
    return false;
  }
  void on_answer() noexcept {
    is_probing_ = false;
    // One late answer may be the end of an outage, so the limit at most doubles.
    limit_ = std::min({shortest_limit + 3 * std::exchange(waited_, 0), 2 * limit_, longest_limit});
  }
  bool is_silent() const noexcept { return waited_ >= limit_; }

 private:
  static constexpr int shortest_limit = 2, longest_limit = 60;

  int waited_ = 0, limit_ = shortest_limit;
  bool is_probing_ = false;
};

}  // namespace coppice::store
