// SPDX-License-Identifier: BSD-3-Clause
// The clock for the deadlines of HTTP servers and listeners, and the means for a test to control
// it.
#pragma once

#include <atomic>
#include <chrono>

namespace coppice::http {

/// Equals `steady_clock`, unless a `manual_server_clock` exists. Thread-safe.
class server_clock {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  /// How often a server checks its deadlines, in real time.
  static constexpr std::chrono::milliseconds tick{50};

  static time_point now() noexcept {
    const time_point manual = manual_time_.load();
    return manual == real_time ? std::chrono::steady_clock::now() : manual;
  }

 private:
  friend class manual_server_clock;

  static constexpr time_point real_time = time_point::min();
  /// Shared by the process, because a listener creates its server from public options alone.
  static inline std::atomic<time_point> manual_time_{real_time};
};

/// For tests: stops the clock of all HTTP servers in the process, so that a deadline passes only in
/// `advance`. It must outlive those servers, and only one thread may use it. The timers of actors
/// and HTTP clients keep running in real time.
class manual_server_clock {
 public:
  manual_server_clock() noexcept : previous_(time_.exchange(server_clock::now())) {}
  ~manual_server_clock() { time_ = previous_; }
  manual_server_clock(const manual_server_clock&) = delete;
  manual_server_clock& operator=(const manual_server_clock&) = delete;

  /// A server acts on the new time at its next tick.
  void advance(std::chrono::milliseconds by) noexcept { time_ = time_.load() + by; }

 private:
  std::atomic<server_clock::time_point>& time_ = server_clock::manual_time_;
  const server_clock::time_point previous_;
};

}  // namespace coppice::http
