// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <exception>
#include <functional>
#include <thread>

#include <coppice/actors/result.hpp>

/// Utilities shared by the scheduler's threads.
namespace coppice::detail {

/// Sleeps until another thread wakes it; a wake that precedes the wait is not lost.
class parker {
 public:
  /// Returns false on timeout. Null means no timeout.
  bool wait(const std::chrono::nanoseconds* limit) noexcept;
  void wake() noexcept;
  /// Whether a wake is pending that no `wait` has consumed.
  bool is_woken() const noexcept { return token_.load(std::memory_order_relaxed) == woken; }
  /// Calls `sleep`, unless a wake is pending. Meanwhile `wake` writes to the eventfd
  /// `interrupter`. It consumes no wake.
  template <class Sleep>
  void wait_elsewhere(int interrupter, Sleep sleep) {
    interrupter_.store(interrupter, std::memory_order_relaxed);
    std::uint32_t expected = none;
    if (!token_.compare_exchange_strong(expected, elsewhere)) return;
    sleep();
    expected = elsewhere;
    token_.compare_exchange_strong(expected, none);
  }

 private:
  enum state : std::uint32_t { none, woken, asleep, elsewhere };
  std::atomic<std::uint32_t> token_{none};
  std::atomic<int> interrupter_{-1};
};

/// Fails with `limit` if the operating system refuses another thread.
result<void> start_thread(std::thread& into, std::function<void()> body);
/// The error for an exception that the constructor of `std::thread` has thrown.
error thread_start_error(const std::exception& cause);

}  // namespace coppice::detail
