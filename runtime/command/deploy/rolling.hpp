// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/status.hpp>
#include <coppice/runtime/command/up_state.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

/// Stops, restarts and starts nodes one at a time, each when the rest of the cluster is healthy.
/// Pure: it is given what the nodes report, and returns the next step.
namespace coppice::command {

struct rolling_options {
  /// How long to wait for a healthy cluster before each task.
  std::chrono::milliseconds timeout{10'000};
  /// How long one task may take. It covers the default stop deadline and a slow start.
  std::chrono::milliseconds deadline{120'000};
};

enum class node_action : std::uint8_t {
  stop,
  restart,
  start,
  leave_down,  ///< an added node that the operator did not name
};

struct rolling_task {
  node_action action = node_action::restart;
  std::string node{};
};

class rolling {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  struct step {
    enum class kind : std::uint8_t { wait, stop, restart, start, done, failed };
    kind what = kind::wait;
    std::string node{};  ///< to stop, restart or start
    std::string text{};  ///< for the operator; may be empty
    bool is_back = false;  ///< the restart of `node` has just ended
  };

  explicit rolling(std::vector<rolling_task> tasks, rolling_options options = {});

  /// `all`: a row for every node of the file. `processes`: those of the local `up`, if any.
  step look(const std::vector<node_row>& all, time_point now, const process_states& processes = {});
  /// Whether it waits for a node that it has restarted.
  bool is_restarting() const noexcept {
    return in_progress_ && tasks_[at_].action == node_action::restart;
  }
  /// The time since the last task does not count as waiting for the next.
  void resume(time_point now) noexcept { since_ = now; }
  /// Finishes the current task and begins no other.
  void stop_after_this() noexcept { stopping_ = true; }

 private:
  step begin_task(const std::vector<node_row>& all, time_point now, const process_state& process);
  step await_stop(const std::vector<node_row>& all, time_point now, const process_state& process);
  step await_start(const std::vector<node_row>& all, time_point now, const process_state& process);
  step finish_task(const std::string& outcome, time_point now);
  step fail(const std::string& why) const;
  std::string how_to_continue(std::size_t from) const;
  std::vector<node_row> expected_of(std::vector<node_row> all) const;

  std::vector<rolling_task> tasks_;
  const rolling_options options_;
  std::set<std::string> unstarted_;  ///< added nodes that are not expected to answer yet
  std::size_t at_ = 0;
  bool in_progress_ = false;
  node_row row_before_{};  ///< of the current task's node
  process_state process_before_{};
  std::size_t outages_before_ = 0;  ///< the most that any node reported before the first task
  time_point since_{};  ///< the start of the current wait
  time_point held_since_{};
  std::string told_;  ///< the last reason for waiting that was reported
  bool begun_ = false;
  bool stopping_ = false;
};

/// Whether `name` is in the file that the node was started with.
bool has_member(const node_row& node, const std::string& name);

/// Why the cluster is not healthy; empty if every node is ready, and connected to every peer that
/// accepts it. The readiness of `but` is ignored.
std::string what_is_missing(const std::vector<node_row>& all, const std::string& but = {});

}  // namespace coppice::command
