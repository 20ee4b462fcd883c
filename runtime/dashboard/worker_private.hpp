// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>

namespace coppice::dashboard {

/// Runs blocking jobs in order, on a thread that exists only while jobs keep coming. Thread-safe.
class worker {
 public:
  static constexpr std::size_t max_waiting_jobs = 64;
  using job = std::function<void()>;  ///< must not throw

  /// The thread calls `when_idle` before it ends.
  explicit worker(job when_idle = {});
  ~worker();
  worker(const worker&) = delete;
  worker& operator=(const worker&) = delete;

  /// False: too many jobs wait, no thread can be started, or the worker has stopped.
  bool submit(job next);
  /// Discards the waiting jobs, and waits for the running one.
  void stop();

 private:
  void run();

  const job when_idle_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<job> jobs_;
  std::thread thread_;
  bool is_running_ = false, is_stopped_ = false;
};

}  // namespace coppice::dashboard
