// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <atomic>
#include <string>

namespace coppice::detail {

/// Decides whether a queue is stalled on one node: it has had a backlog, and has handled nothing,
/// for longer than an attempt may take. Pure and thread-safe.
class queue_progress {
 public:
  /// Longer than a failover, also one of a Kafka consumer.
  static constexpr tick min_stall = 30'000;

  explicit queue_progress(tick attempt_timeout) noexcept
      : limit_(std::max(attempt_timeout, min_stall)) {}

  /// A partition that is not paused has got its first message, or has none left.
  void on_backlog(bool has_begun, tick now) noexcept {
    if (has_begun && backlogged_ == 0) on_handled(now);
    backlogged_ += has_begun ? 1 : -1;
  }
  void on_handled(tick now) noexcept { progress_at_.store(now, std::memory_order_relaxed); }
  /// The longest time for which a partition of the broker has had a lag and no new commit.
  void on_broker_stall(tick duration) noexcept { broker_stall_ = duration; }

  /// Continues a sentence that begins with the queue. Empty: it is not stalled.
  std::string why_stalled(tick now) const {
    const bool is_stalled_here = backlogged_ > 0 && now - progress_at_ > limit_;
    if (!is_stalled_here && broker_stall_ <= limit_) return {};
    return (is_stalled_here ? "has messages, but has handled none for over "
                            : "has a Kafka partition with a lag, but no progress for over ") +
           std::to_string(limit_ / 1'000) + " s";
  }

 private:
  const tick limit_;
  std::atomic<int> backlogged_{0};
  std::atomic<tick> progress_at_{0}, broker_stall_{0};
};

}  // namespace coppice::detail
