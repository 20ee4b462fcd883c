// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <signal.h>

#include <chrono>
#include <initializer_list>
#include <map>

namespace coppice::command {

/// The signal that asked a command to stop. It often arrives twice: through the process group, and
/// from a parent such as `timeout`. Pure.
struct first_signal {
  int number = 0;  ///< 0: none has arrived
  std::chrono::steady_clock::time_point at{};

  /// Whether `later` is the same request again, by the rule that nodes apply to SIGINT.
  bool is_duplicate(int later, std::chrono::steady_clock::time_point now) const noexcept;
};

/// Records the first of some signals during its lifetime. A second request ends the process. Only
/// one instance may exist at a time.
class stop_signals {
 public:
  explicit stop_signals(std::initializer_list<int> numbers);
  ~stop_signals();
  stop_signals(const stop_signals&) = delete;
  stop_signals& operator=(const stop_signals&) = delete;

  /// The first signal, or 0. Any thread may call it.
  static int received() noexcept;

 private:
  std::map<int, struct sigaction> previous_;
};

}  // namespace coppice::command
