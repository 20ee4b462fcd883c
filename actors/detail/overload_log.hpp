// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/detail/wake_handle.hpp>

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::detail {

/// Reports the overloads of one actor system: it counts refusals, logs when an overload begins and
/// ends, and raises a health signal meanwhile. All actors of a group count as one. Thread-safe.
class overload_log {
 public:
  struct entry;

  overload_log();
  ~overload_log();

  /// The entry of the receiver, or of its group. It lives as long as this object.
  entry& entry_for(cell& receiver);
  void count_refusal(entry& of, cell& receiver, priority_level priority);
  /// Ends the overloads that are over, and writes the log records. Called by the driver of the
  /// clock.
  void advance(tick now) {
    if (open_.load(std::memory_order_relaxed) > 0) log_changes(now);
  }
  /// Releases all cells, before their system is destroyed.
  void clear();

 private:
  struct change;

  void log_changes(tick now);
  void end_calm_overloads(tick now);

  std::mutex mutex_;
  std::map<std::string, std::unique_ptr<entry>> entries_;  ///< by path
  std::atomic<int> open_{0};  ///< overloads that have not ended
  std::vector<change> unlogged_;
  tick next_check_ = 0;  ///< `advance` has nothing to do before
  wake_handle wake_;  ///< for `next_check_`
};

}  // namespace coppice::detail
