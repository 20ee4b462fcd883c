// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <chrono>
#include <csignal>
#include <optional>
#include <string>

namespace coppice::command {

/// Liveness probe for the store process. A hung process keeps its file locked, which blocks every
/// node that needs the store.
class pulse {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  /// How often `beats` should be called.
  static constexpr std::chrono::milliseconds poll_interval{200};
  /// A slow disk may keep the store process busy for seconds.
  static constexpr std::chrono::milliseconds timeout{10'000};
  /// A thread of the store process that never waits for the disk sends this to `up` twice per
  /// `poll_interval`. An `up` of an earlier release ignores it.
  static constexpr int heartbeat_signal = SIGURG;
  static constexpr std::chrono::milliseconds heartbeat_timeout{2'000};

  explicit pulse(std::string socket) : socket_(std::move(socket)) {}

  /// Resets the probe for a newly started process.
  void begin(time_point now);
  /// Returns false if the process is frozen or has not responded within `timeout`. Long gaps
  /// between calls do not count.
  bool beats(time_point now);
  void on_heartbeat() { since_heartbeat_.emplace(); }
  bool is_frozen() const noexcept { return since_heartbeat_ >= heartbeat_timeout; }

 private:
  void ask();

  const std::string socket_;
  store::framed_connection connection_;
  time_point last_poll_{};
  std::chrono::steady_clock::duration silent_{};
  /// Empty: the process has sent none, as one of an earlier release does.
  std::optional<std::chrono::steady_clock::duration> since_heartbeat_;
};

}  // namespace coppice::command
