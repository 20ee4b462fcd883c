// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/worker_private.hpp>

#include <signal.h>

#include <chrono>
#include <system_error>
#include <utility>

namespace coppice::dashboard {

worker::worker(job when_idle) : when_idle_(std::move(when_idle)) {}
worker::~worker() { stop(); }

bool worker::submit(job next) {
  const std::lock_guard lock{mutex_};
  if (is_stopped_ || jobs_.size() == max_waiting_jobs) return false;
  if (!is_running_) {
    if (thread_.joinable()) thread_.join();
    // The new thread inherits the mask: signals are for the thread that waits for them.
    sigset_t all, before;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, &before);
    try {
      thread_ = std::thread{[this] { run(); }};
      is_running_ = true;
    } catch (const std::system_error&) {
      is_running_ = false;
    }
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (!is_running_) return false;
  }
  jobs_.push_back(std::move(next));
  changed_.notify_one();
  return true;
}

void worker::stop() {
  std::unique_lock lock{mutex_};
  is_stopped_ = true;
  const std::deque<job> discarded = std::exchange(jobs_, {});
  std::thread last = std::move(thread_);
  changed_.notify_one();
  lock.unlock();
  if (last.joinable()) last.join();
}

void worker::run() {
  constexpr std::chrono::seconds idle_timeout{15};
  for (;;) {
    std::unique_lock lock{mutex_};
    changed_.wait_for(lock, idle_timeout, [this] { return is_stopped_ || !jobs_.empty(); });
    if (jobs_.empty()) {
      if (when_idle_) when_idle_();
      is_running_ = false;
      return;
    }
    const job next = std::move(jobs_.front());
    jobs_.pop_front();
    lock.unlock();
    next();
  }
}

}  // namespace coppice::dashboard
