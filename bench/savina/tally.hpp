// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>

namespace savina {

/// Collects the results of a run from actors on any thread.
class tally {
 public:
  using clock = std::chrono::steady_clock;

  /// Begins a run. No actor of the previous run may be left.
  void expect(std::int64_t reports) {
    left_ = reports;
    sum_ = 0;
    end_.reset();
  }

  void report(std::int64_t value) {
    sum_ += value;
    if (--left_ != 0) return;
    const std::lock_guard lock{mutex_};
    end_ = clock::now();
    ended_.notify_one();
  }

  /// The time of the last report, or nothing if reports are still missing after `wait`.
  std::optional<clock::time_point> await_end(clock::duration wait) {
    std::unique_lock lock{mutex_};
    ended_.wait_for(lock, wait, [this] { return end_.has_value(); });
    return end_;
  }

  std::int64_t sum() const { return sum_; }

 private:
  std::atomic<std::int64_t> left_ = 0, sum_ = 0;
  std::mutex mutex_;
  std::condition_variable ended_;
  std::optional<clock::time_point> end_;
};

}  // namespace savina
