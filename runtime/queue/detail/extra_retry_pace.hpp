// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <atomic>

namespace coppice::detail {

/// Limits the rate at which a queue's partitions on one node begin extra retries. Pure and
/// thread-safe.
class extra_retry_pace {
 public:
  static constexpr tick interval_ms = 20;
  /// The default period of a supervisor's restart intensity, which extra retries must not use up.
  static constexpr tick interval_after_crash_ms = 5'000;

  /// Returns whether a retry may begin now. `may_crash`: it may restart the whole consumer, so the
  /// next retry waits for `on_survived` or for the longer interval.
  bool try_begin(tick now, bool may_crash) noexcept {
    tick next = next_;
    const tick wait = may_crash ? interval_after_crash_ms : interval_ms;
    return now >= next && next_.compare_exchange_strong(next, now + wait);
  }
  /// A retry that might have crashed the consumer has ended without doing so.
  void on_survived(tick now) noexcept { next_ = now + interval_ms; }

 private:
  std::atomic<tick> next_{0};
};

}  // namespace coppice::detail
