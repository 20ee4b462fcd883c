// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/command/group_stop.hpp>
#include <coppice/runtime/command/launcher.hpp>
#include <coppice/runtime/command/pids.hpp>
#include <coppice/runtime/node/process_list_private.hpp>

#include <array>
#include <map>
#include <optional>
#include <string>
#include <vector>

namespace coppice::command {

/// All processes of one start under `coppice up`: the group of the started process, its *leader*.
/// If the leader is a wrapper that has moved the node to another group, that one is included.
///
/// The rest is stopped when the leader exits, and killed when this object or this process ends. The
/// owner must be a subreaper, and report each child that it reaps.
class process_group {
 public:
  using time_point = launcher::time_point;

  /// `may_wrap`: the leader is a user's program, which may start the node as a descendant.
  process_group(pid_t leader, bool may_wrap, const launch_options& options, time_point now);

  /// Begins a graceful stop. The caller enforces its deadline with `kill`.
  void stop(time_point now);
  void kill(time_point now);
  void on_reaped(pid_t child, process_end how, time_point now);
  /// Call it after `on_reaped`, and at `next_poll`. Returns a line for the log, or an empty string.
  std::string poll(time_point now);
  std::optional<time_point> next_poll() const;

  /// The node, if it is known, or else the leader. 0: neither is running.
  pid_t main_process() const noexcept { return node_ ? node_->number : leader_; }
  /// How it has ended. Nothing while any process is left.
  std::optional<process_end> outcome() const;

 private:
  void own(pid_t group);
  /// Owns the groups that wrappers have created. Another session counts only if it leads to the
  /// node.
  void own_nested_groups(const std::vector<detail::listed_process>& all);
  /// Lists the members, and looks for the node.
  process_parents scan(time_point now);
  void terminate_next(time_point now);
  std::string enforce_deadlines(time_point now);

  launch_options options_;
  pid_t leader_;  ///< 0: it has exited
  std::optional<process_id> node_;  ///< while it runs
  pid_t last_node_ = 0;  ///< also while it waits to be reaped
  /// The groups that have members, each with a pipe. The kernel kills the group when that closes.
  std::map<pid_t, std::array<unique_fd, 2>> groups_;
  group_stop order_;
  bool is_stop_requested_ = false;
  process_end leader_end_;
  std::optional<process_end> node_end_;  ///< known only if it has outlived its wrapper
  time_point started_at_, poll_at_, leader_ended_at_{};
  std::optional<time_point> killed_at_;
  std::optional<time_point> node_seen_at_;  ///< when it was last known to be running
};

}  // namespace coppice::command
