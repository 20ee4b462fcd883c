// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/stalled_handler_private.hpp>
#include <coppice/runtime/crash/fatal_signals_private.hpp>
#include <coppice/runtime/node/log/node_log_private.hpp>

#include <chrono>
#include <condition_variable>
#include <filesystem>
#include <functional>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <vector>

namespace coppice::detail {

/// A handler that has outlived its request, and still keeps its thread.
struct overdue_handler {
  stalled_handler seen;
  std::optional<suspect> blocks_replica{};
  std::vector<stack_frame> frames{};
  std::vector<std::string> stack{};
  bool is_logged = false;
};
std::string headline_of(const overdue_handler& h);

/// A node's crash reports and overdue handlers: its thread resolves, logs and saves them.
class crash_monitor {
 public:
  /// Loads the files, which have the name `files` with their own extensions. `has_queues`: whether
  /// stalls are worth a file.
  crash_monitor(cluster_shell& cluster, node_log& log, std::filesystem::path files,
                std::function<bool()> has_queues);
  ~crash_monitor() { stop(); }
  crash_monitor(const crash_monitor&) = delete;
  crash_monitor& operator=(const crash_monitor&) = delete;

  /// Lets it handle fatal signals, and signal threads for their stacks.
  void use_signals();
  /// Ends the thread. Must precede the stop of the actor system.
  void stop();

  // These are thread-safe.
  std::vector<overdue_handler> overdue();
  /// Resolves, logs and saves what has changed. Fails if the reports are not saved.
  result<void> publish();

 private:
  std::filesystem::path file(const char* extension) const;
  bool load(const char* extension, bool is_saved);
  void run();
  void announce(death_report report);
  void log_report(const death_report& r);
  void track_overdue(const std::vector<stalled_handler>& all);
  void note_stall(const std::vector<stalled_handler>& all);

  cluster_shell& cluster_;
  crash_registry& registry_;
  node_log& log_;
  const std::filesystem::path files_;
  const std::function<bool()> has_queues_;
  std::atomic<bool> may_signal_{false};
  std::string noted_stall_;  ///< its path and event; empty: there is no file

  std::mutex publishing_;
  std::uint64_t published_version_ = 0;
  std::set<std::uint32_t> logged_;
  result<void> saved_;

  std::mutex mutex_;
  std::condition_variable woken_;
  bool is_stopping_ = false;
  std::vector<overdue_handler> overdue_;

  std::thread thread_;
  std::optional<fatal_signals> signals_;
};

}  // namespace coppice::detail
