// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/unique_fd_private.hpp>

#include <signal.h>

#include <chrono>

namespace coppice::command::load {

/// The descriptors that wake the loop of `coppice load`: one for SIGINT and SIGTERM, and a timer.
/// The timer is needed because libcurl waits in whole milliseconds, which would add to every
/// latency.
///
/// While the object exists, the calling thread blocks both signals and SIGPIPE, so a closed pipe
/// causes a write error. The constructor throws `std::system_error` if no descriptor is available.
class wakeups {
 public:
  wakeups();
  ~wakeups();
  wakeups(const wakeups&) = delete;
  wakeups& operator=(const wakeups&) = delete;

  int signal_descriptor() const noexcept { return signals_.get(); }
  int timer_descriptor() const noexcept { return timer_.get(); }

  /// Returns a pending SIGINT or SIGTERM, or 0.
  int take_signal() const noexcept;
  /// Makes the timer readable after `delay`, which may be negative. Replaces the previous setting.
  void set_timer(std::chrono::nanoseconds delay) const noexcept;

 private:
  sigset_t previous_mask_{};
  unique_fd signals_, timer_;
};

}  // namespace coppice::command::load
