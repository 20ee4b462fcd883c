// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <chrono>
#include <string>

namespace coppice::command {

/// Liveness probe for the store process. A hung process keeps its file locked, which blocks every
/// node that needs the store.
class pulse {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  /// How often `beats` should be called.
  static constexpr std::chrono::milliseconds poll_interval{1'000};
  /// A slow disk may keep the store process busy for seconds.
  static constexpr std::chrono::milliseconds timeout{10'000};

  explicit pulse(std::string socket) : socket_(std::move(socket)) {}

  /// Resets the probe for a newly started process.
  void begin(time_point now);
  /// Returns false if the process has not responded within `timeout`. Long gaps between calls do
  /// not count.
  bool beats(time_point now);

 private:
  void ask();

  const std::string socket_;
  store::framed_connection connection_;
  time_point last_poll_{};
  std::chrono::steady_clock::duration silent_{};
};

}  // namespace coppice::command
