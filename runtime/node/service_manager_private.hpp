// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <string>
#include <string_view>
#include <thread>

namespace coppice {

/// Reports the state of this process to systemd if a `Type=notify` unit started it, with datagrams
/// to $NOTIFY_SOCKET as in sd_notify(3). Otherwise does nothing.
class service_manager {
 public:
  /// Removes systemd's variables from the environment, so that child processes do not inherit them.
  service_manager();
  service_manager(const service_manager&) = delete;
  service_manager& operator=(const service_manager&) = delete;

  void ready(std::string_view status) const;
  /// With `time_left`, systemd waits at least that long and another 10 s for the process to exit.
  void stopping(std::chrono::milliseconds time_left = {}) const;
  /// Makes systemd wait at least another 30 s for `ready`. Any thread may call it.
  void extend_start() const;

  /// If the unit sets `WatchdogSec`, sends three keep-alives per interval while `lives` returns
  /// true. `lives` is called on a dedicated thread.
  class watchdog {
   public:
    watchdog(const service_manager& to, std::function<bool()> lives);
    ~watchdog();
    watchdog(const watchdog&) = delete;
    watchdog& operator=(const watchdog&) = delete;

   private:
    std::atomic<bool> over_{false};
    std::thread thread_;
  };

 private:
  void tell(std::string_view what) const;

  const std::string socket_;
  std::chrono::microseconds watchdog_time_{0};
};

}  // namespace coppice
