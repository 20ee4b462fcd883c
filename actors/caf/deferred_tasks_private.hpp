// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/io_poller_private.hpp>

#include <atomic>
#include <mutex>
#include <utility>
#include <vector>

namespace coppice::detail {

/// The socket tasks that wait for a worker's job to return. If it does not, the clock thread takes
/// them. Thread-safe.
class deferred_tasks {
 public:
  bool empty() const noexcept { return is_empty_.load(std::memory_order_relaxed); }
  void add(io_task task) {
    const std::lock_guard lock{mutex_};
    tasks_.push_back(std::move(task));
    is_empty_.store(false, std::memory_order_relaxed);
  }
  /// Calls `use` without the lock.
  template <class Use>
  void take_each(Use use) {
    while (!empty()) {
      std::unique_lock lock{mutex_};
      if (tasks_.empty()) return;
      io_task task = std::move(tasks_.back());
      tasks_.pop_back();
      is_empty_.store(tasks_.empty(), std::memory_order_relaxed);
      lock.unlock();
      use(std::move(task));
    }
  }

 private:
  std::atomic<bool> is_empty_{true};
  std::mutex mutex_;
  std::vector<io_task> tasks_;
};

}  // namespace coppice::detail
