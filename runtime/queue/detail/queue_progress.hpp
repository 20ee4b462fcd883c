// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace coppice::detail {

/// A message that has kept failing for longer than its queue's `report_after`.
struct failing_message {
  tick since = 0;
  std::string key, event, cause;
};

/// The problems of a queue on one node. The queue is stalled if it has had a backlog, and has
/// handled nothing, for longer than an attempt may take. Pure and thread-safe.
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
  /// `cause` names the partition, and may be empty.
  void on_broker_stall(tick duration, std::string cause = {}) {
    const std::lock_guard lock{mutex_};
    broker_stall_ = duration;
    broker_cause_ = std::move(cause);
  }

  /// Continues a sentence that begins with the queue. Empty: it is not stalled.
  std::string why_stalled(tick now) const {
    const std::string how_long = " for over " + std::to_string(limit_ / 1'000) + " s";
    if (backlogged_ > 0 && now - progress_at_ > limit_)
      return "has messages, but has handled none" + how_long;
    const std::lock_guard lock{mutex_};
    if (broker_stall_ <= limit_) return {};
    return "has a Kafka partition with a lag, but no progress" + how_long +
           (broker_cause_.empty() ? "" : ": " + broker_cause_);
  }

  /// Each partition reports the message that has been failing for longest.
  void set_failing(std::uint32_t partition, failing_message message) {
    const std::lock_guard lock{mutex_};
    failing_[partition] = std::move(message);
  }
  void clear_failing(std::uint32_t partition) noexcept {
    const std::lock_guard lock{mutex_};
    failing_.erase(partition);
  }
  /// By partition.
  std::map<std::uint32_t, failing_message> failing() const {
    const std::lock_guard lock{mutex_};
    return failing_;
  }

 private:
  const tick limit_;
  std::atomic<int> backlogged_{0};
  std::atomic<tick> progress_at_{0};
  mutable std::mutex mutex_;
  tick broker_stall_ = 0;
  std::string broker_cause_;
  std::map<std::uint32_t, failing_message> failing_;
};

}  // namespace coppice::detail
