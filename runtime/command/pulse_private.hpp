// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <chrono>
#include <string>

namespace coppice::command {

/// Whether the store's process still answers: a process that hangs holds its file, and all who need
/// it wait.
class pulse {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  /// So often to be looked at.
  static constexpr std::chrono::milliseconds glance{1'000};
  /// A slow disk may keep it busy for seconds.
  static constexpr std::chrono::milliseconds timeout{10'000};

  explicit pulse(std::string socket) : socket_(std::move(socket)) {}

  /// Another process has begun.
  void begin(time_point now);
  /// False: it has not answered for too long. Time in which nobody looked does not count.
  bool beats(time_point now);

 private:
  void ask();

  const std::string socket_;
  store::message_line line_;
  time_point looked_at_{};
  std::chrono::steady_clock::duration silent_{};
};

}  // namespace coppice::command
