// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstdint>

namespace coppice::detail {

/// Decides whether a worker wakes another one for a single job that waits behind the running job.
/// That pays only if the running job takes longer than the wakeup, so the worker times a sample of
/// the jobs that keep another one waiting. Pure.
class early_wake {
 public:
  static constexpr std::chrono::microseconds long_job{50};
  /// After this many short jobs in a row, the worker stops waking others.
  static constexpr std::uint32_t max_short_jobs = 4;

  bool should_wake() const noexcept { return wakes_left_ > 0; }

  /// Whether to time the next such job. The sample is one in eight, and has no short period.
  bool should_time() noexcept {
    phase_ += 0x9e37'79b9;
    return should_wake() || phase_ >> 29 == 0;
  }

  void on_timed(std::chrono::nanoseconds took) noexcept {
    if (took > long_job) wakes_left_ = max_short_jobs;
    else if (should_wake()) --wakes_left_;
  }

 private:
  std::uint32_t wakes_left_ = 0;
  std::uint32_t phase_ = 0;
};

}  // namespace coppice::detail
