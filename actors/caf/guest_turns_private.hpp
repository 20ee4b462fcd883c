// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace coppice::detail {

/// Decides whether a thread that has woken several actors runs them itself, or wakes workers for
/// them. Short jobs are done before the workers would be awake, but a long one keeps the others
/// waiting. After repeated long jobs, the thread therefore tries ever more rarely. Pure.
class guest_turns {
 public:
  /// No job begins after this time, and a job that takes longer is a long one.
  static constexpr std::chrono::microseconds longest_turn{200};
  static constexpr std::uint32_t max_skipped_batches = 63;

  /// Call once for each batch of several jobs.
  bool takes_batch() noexcept {
    if (skips_left_ == 0) return true;
    --skips_left_;
    return false;
  }

  /// A single long job may be due to cold caches or preemption, and skips no batch.
  void on_batch(std::chrono::nanoseconds longest_job) noexcept {
    const bool is_long = longest_job > longest_turn;
    skips_left_ = is_long ? next_skips_ : 0;
    next_skips_ = is_long ? std::min(4 * next_skips_ + 3, max_skipped_batches) : next_skips_ / 2;
  }

 private:
  std::uint32_t skips_left_ = 0;
  std::uint32_t next_skips_ = 0;  ///< after the next long job
};

}  // namespace coppice::detail
