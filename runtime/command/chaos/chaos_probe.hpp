// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/chaos/chaos_outages.hpp>

#include <chrono>
#include <mutex>
#include <string>
#include <thread>

namespace coppice::command::chaos {

/// Runs the user's probe again and again on a thread of its own, until it is destroyed.
class probe_loop {
 public:
  /// A run that takes longer than `timeout` is killed, and has failed.
  probe_loop(std::string command, std::chrono::milliseconds timeout);

  struct reading {
    outage_meter outages;
    std::string last_failure;  ///< with the end of its output
  };
  reading read() const;
  /// See `outage_meter::reset`.
  void reset();

 private:
  void loop(const std::stop_token& stop);

  const std::string command_;
  const std::chrono::milliseconds timeout_;
  mutable std::mutex mutex_;
  reading reading_;
  std::jthread thread_;
};

}  // namespace coppice::command::chaos
