// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <chrono>
#include <csignal>
#include <functional>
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
  /// `poll_interval`.
  static constexpr int heartbeat_signal = SIGURG;
  static constexpr std::chrono::milliseconds heartbeat_timeout{2'000};
  /// The same for a process that is not merely waiting for a processor, memory or the disk.
  static constexpr std::chrono::milliseconds idle_heartbeat_timeout{1'000};

  /// `is_busy`: whether a thread of the process is runnable or waits for the disk.
  explicit pulse(
      std::string socket, std::function<bool()> is_busy = [] { return true; })
      : socket_(std::move(socket)), is_busy_(std::move(is_busy)) {}
  /// True also if the state of its threads cannot be read.
  static bool has_busy_thread(int process);

  /// Resets the probe for a newly started process.
  void begin(time_point now);
  /// Returns false if the process is frozen or has not responded within `timeout`. Long gaps
  /// between calls do not count.
  bool beats(time_point now);
  void on_heartbeat() {
    since_heartbeat_.emplace();
    idle_polls_ = 0;
  }
  /// For how long the process has been frozen; empty: it is not.
  std::optional<std::chrono::seconds> frozen_for() const noexcept;

 private:
  void ask();

  const std::string socket_;
  const std::function<bool()> is_busy_;
  int idle_polls_ = 0;  ///< consecutive ones at which a heartbeat was overdue, and no thread busy
  store::framed_connection connection_;
  time_point last_poll_{};
  std::chrono::steady_clock::duration silent_{};
  /// Empty: the process has sent none yet.
  std::optional<std::chrono::steady_clock::duration> since_heartbeat_;
};

}  // namespace coppice::command
