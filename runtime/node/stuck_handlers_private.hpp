// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/observer.hpp>

#include <chrono>
#include <cstddef>
#include <map>
#include <string>
#include <utility>
#include <vector>

namespace coppice {

/// Finds handlers that only a process exit can end. A slow handler alone is not stuck, because
/// other actors keep running. It is stuck once it occupies the last worker, or once its actor was
/// killed and its supervisor is still waiting. Pure; the owner provides locking.
class stuck_handlers {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  explicit stuck_handlers(std::chrono::milliseconds limit) noexcept : limit_(limit) {}

  /// The actor was killed, and has not ended within its supervisor's stuck limit.
  void given_up(const std::string& path, time_point now) { given_up_[path] = now; }

  /// Returns one message per stuck handler. `running`: the handlers that exceed the stall limit.
  /// `workers`: the number of worker threads.
  std::vector<std::string> reasons(const std::vector<stall>& running, std::size_t workers,
                                   time_point now) {
    std::vector<std::string> killed, keep_all;
    std::map<std::string, time_point> still;
    for (const stall& s : running) {
      const auto found = given_up_.find(s.path);
      // A later incarnation may be in another slow handler.
      if (found != given_up_.end() && s.running >= now - found->second) {
        still.insert(*found);
        killed.push_back("killed, and does not return from its handler: " + text(s));
      }
      if (s.running >= limit_ && s.on_worker)
        keep_all.push_back("no worker is left, a handler does not return: " + text(s));
    }
    given_up_ = std::move(still);
    if (keep_all.size() >= workers) killed.insert(killed.end(), keep_all.begin(), keep_all.end());
    return killed;
  }

 private:
  static std::string text(const stall& s) {
    return s.path + ", for " + std::to_string(s.running.count()) + " ms";
  }

  const std::chrono::milliseconds limit_;
  std::map<std::string, time_point> given_up_;
};

}  // namespace coppice
