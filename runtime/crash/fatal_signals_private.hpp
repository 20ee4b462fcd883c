// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/crash/crash_registry_private.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <string_view>

namespace coppice::detail {

/// While it exists, a fatal signal or `std::terminate` leaves a report. The process then ends as it
/// would have, also through handlers that were installed before. Only a process's first one acts.
class fatal_signals {
 public:
  struct options {
    /// Keeps a crash file with the report, in a signal handler. Empty: the report is withdrawn.
    std::function<void(std::string_view)> save;
    /// Runs on a thread of its own, while the crashed thread waits for at most `grace`. It may
    /// never return, because that thread can hold any lock. May be null.
    std::function<void(death_report)> announce;
    std::chrono::milliseconds grace{0};
  };
  struct state;

  /// Throws `std::system_error` if it cannot start its thread.
  fatal_signals(crash_registry& registry, options given);
  ~fatal_signals();
  fatal_signals(const fatal_signals&) = delete;
  fatal_signals& operator=(const fatal_signals&) = delete;

 private:
  std::unique_ptr<state> state_;
};

}  // namespace coppice::detail
