// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/launcher.hpp>
#include <coppice/runtime/command/pids.hpp>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

namespace coppice::command {

/// A child process that ends with this object or with the thread that has started it.
class child_program {
 public:
  /// `words` begins with the program's path. The child inherits the descriptor `kept`, if any, and
  /// writes all output to standard error. Throws `bad_result`.
  child_program(std::vector<std::string> words, std::vector<std::string> environment,
                int kept = -1);
  ~child_program();
  child_program(const child_program&) = delete;
  child_program& operator=(const child_program&) = delete;

  const process_id& id() const noexcept { return id_; }
  /// Empty while it runs.
  std::optional<process_end> end();
  /// Sends SIGTERM and waits. The destructor kills a process that is still running.
  void stop(std::chrono::milliseconds patience);

 private:
  process_id id_;
  std::optional<process_end> end_;
};

std::vector<std::string> own_environment();

}  // namespace coppice::command
