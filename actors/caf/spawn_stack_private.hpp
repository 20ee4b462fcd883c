// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <atomic>
#include <cstddef>

namespace coppice::detail {

/// New actors that a busy worker runs next, newest first. A tree of short-lived actors is then
/// visited depth first, so most of them end while they are still in the cache.
///
/// A job belongs to the thread that exchanges it out of its place.
template <class Job>
class spawn_stack {
 public:
  static constexpr std::size_t capacity = 64;

  /// Owner. A stack that another thread has drained is empty after the next `pop`.
  bool empty() const noexcept { return size_ == 0; }

  /// Owner. False: the stack is full.
  bool push(Job* job) noexcept {
    if (size_ == capacity) return false;
    jobs_[size_++].store(job, std::memory_order_release);
    return true;
  }

  /// Owner: the newest job, or null.
  Job* pop() noexcept {
    while (size_ > 0)
      if (Job* const job = jobs_[--size_].exchange(nullptr, std::memory_order_acq_rel)) return job;
    return nullptr;
  }

  /// Any thread: passes each job to `take`.
  void drain(const auto& take) {
    for (std::atomic<Job*>& place : jobs_)
      if (Job* const job = place.exchange(nullptr, std::memory_order_acq_rel)) take(job);
  }

 private:
  std::size_t size_ = 0;
  std::array<std::atomic<Job*>, capacity> jobs_{};
};

}  // namespace coppice::detail
