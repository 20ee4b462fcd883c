// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <functional>
#include <string>
#include <string_view>

namespace coppice::command {

struct shell_run {
  std::string command;
  std::chrono::milliseconds timeout;
  std::function<void(std::string_view)> on_output;  ///< gets standard output and error
  std::function<bool()> is_cancelled;  ///< polled
};

/// Runs a command with `/bin/sh`, without input and in a process group of its own, which is killed
/// when the shell ends or times out. Returns how it failed; empty if it exited with 0.
std::string run_in_shell(const shell_run& run);

}  // namespace coppice::command
