// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/deploy/restart_plan.hpp>
#include <coppice/runtime/command/pids.hpp>
#include <coppice/runtime/command/up_state.hpp>

#include <chrono>
#include <optional>
#include <string>

namespace coppice::command {

/// The `coppice up` that runs a cluster file on this machine, as another command sees it. There may
/// be none.
class up_client {
 public:
  /// `file` must outlive the client.
  up_client(const cluster_config& file, const std::string& config_path);

  /// Reads the state of `up` again. Queries answer from the last reading.
  void refresh();
  bool is_running() const noexcept { return running_; }
  /// Fails if a running `up` speaks another protocol, or has published no state.
  result<void> check_protocol() const;
  const process_states& processes() const noexcept { return state_.nodes; }
  const up_context& context() const noexcept { return state_.context; }
  process_state process_of(const std::string& node) const;

  /// The process that serves the store file, if `up` runs one now.
  std::optional<process_id> store_process_id() const { return state_.store; }
  /// The node's process, if `up` runs one now.
  std::optional<process_id> process_id_of(const std::string& node) const;

  /// Whether `up` runs this node, or would on request.
  bool manages(const node_config& node) const;
  /// Fails if `up` would not start the node as the file describes it.
  result<void> check_start(const node_config& node) const;
  /// Whether the node's process was started as the file describes it now.
  bool is_current(const node_config& node) const;
  /// The entry that the node was started with, which says where its API is. Defaults to the file's.
  result<node_config> running_entry(const std::string& node) const;
  /// Has a row for each node of the file. Queries them in parallel, except optional nodes that
  /// their peers report as absent.
  cluster_survey survey() const;

  /// How long a node may take to stop and start again. It covers the stop deadlines of the file and
  /// of the earlier files that nodes still run with.
  std::chrono::milliseconds restart_deadline() const;

  /// These return false if the request could not be delivered.
  bool start(const std::string& node) const { return pids_ && pids_->start(node); }
  bool stop(const std::string& node) const { return pids_ && pids_->stop(node); }
  bool pin_build(const std::string& node, bool reverts) const {
    return pids_ && pids_->pin_build(node, reverts);
  }

 private:
  std::optional<cluster_config> running_config(const std::string& node) const;

  const cluster_config& file_;
  std::optional<pid_file> pids_;
  up_state state_;
  bool running_ = false;
  bool has_state_ = false;
};

/// The file without the optional nodes that neither run nor were lost, for the commands that query
/// every node. It also omits running clients that have no `http`.
cluster_config without_absent_nodes(const cluster_config& file, const std::string& config_path);

}  // namespace coppice::command
