// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <mutex>

namespace coppice::detail {

/// Counts a node's HTTP responses and answered frames in the last half minute. Thread-safe.
class response_window {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  void add(bool is_failure, time_point now) {
    const std::lock_guard lock{mutex_};
    const std::int64_t period = period_of(now);
    bucket& current = buckets_[static_cast<std::size_t>(period) % buckets_.size()];
    if (current.period != period) current = {period};
    ++current.responses;
    current.failures += is_failure ? 1 : 0;
  }

  /// Of the responses with a 5xx status; 0 unless they are at least five, and a tenth of all.
  std::uint64_t high_failure_percentage(time_point now) const {
    const std::lock_guard lock{mutex_};
    bucket sum;
    for (const bucket& x : buckets_) {
      if (period_of(now) - x.period >= std::ssize(buckets_)) continue;
      sum.responses += x.responses;
      sum.failures += x.failures;
    }
    return sum.failures >= 5 && 10 * sum.failures >= sum.responses
               ? 100 * sum.failures / sum.responses
               : 0;
  }

 private:
  struct bucket {
    std::int64_t period = 0;
    std::uint64_t responses = 0, failures = 0;
  };
  static std::int64_t period_of(time_point now) {
    return now.time_since_epoch() / std::chrono::seconds{5};
  }

  mutable std::mutex mutex_;
  std::array<bucket, 6> buckets_{};
};

}  // namespace coppice::detail
