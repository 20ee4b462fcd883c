// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <tuple>

namespace coppice::detail {

/// Two processes that both serve a partition restart it with each commit. Each would lose the
/// outcome of a slow handler every time, and deliver the message forever. So after such a conflict
/// a queue remembers its latest outcomes outside its partitions. Thread-safe.
class outcome_memory {
 public:
  /// The partition, the number, and a hash of the content and the time of the enqueue.
  using message_id = std::tuple<std::uint32_t, std::uint64_t, std::uint64_t>;

  /// `is_taken`: its record names another process, which has not released it.
  void on_open(std::uint32_t partition, bool is_taken, tick now, tick attempt_timeout);
  bool is_active(tick now) const noexcept {
    return now < active_until_.load(std::memory_order_relaxed);
  }

  /// Answers `x` if this process has run or is running the attempt that follows so many `failures`.
  /// Otherwise it returns false, and will remember the outcome of `x`.
  bool answer_or_watch(request& x, const message_id& which, std::uint32_t failures, tick now);

 private:
  struct outcome;
  class recorder;

  std::atomic<tick> active_until_{0};
  std::mutex mutex_;
  std::set<std::uint32_t> opened_;
  std::map<message_id, std::shared_ptr<outcome>> outcomes_;
  std::deque<message_id> by_age_;
};

}  // namespace coppice::detail
