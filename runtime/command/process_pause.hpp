// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/pids.hpp>

#include <chrono>
#include <memory>

namespace coppice::command {

/// Stops a process with SIGSTOP, until the time is over or this object is destroyed. A child in a
/// session of its own sends both signals, so the process also continues if the caller is killed or
/// suspended.
class process_pause {
 public:
  static result<std::unique_ptr<process_pause>> begin(const process_id& target,
                                                      std::chrono::milliseconds time);
  /// Returns when the process has been continued.
  ~process_pause();
  process_pause(const process_pause&) = delete;
  process_pause& operator=(const process_pause&) = delete;

 private:
  process_pause(pid_t child, int socket) noexcept : child_(child), socket_(socket) {}

  pid_t child_;
  int socket_;  ///< the child continues the process when this is closed
};

}  // namespace coppice::command
