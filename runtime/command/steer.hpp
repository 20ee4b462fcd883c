// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <chrono>
#include <string>
#include <vector>

/// `coppice kill`, `stop`, `start`, `scale`, `drain`, `undrain` and `restart`.
namespace coppice::command {

/// `alpha:/shop/stock`, or a path alone in a cluster of one node: kills an actor by the node's API.
/// `alpha`: kills the node's process, also one that answers nobody: by its number if `coppice up`
/// runs it here, else by its API.
int kill(const cluster_config& config, const std::string& config_path, const std::string& what,
         const terminal& to);

/// Asks a node to stop in order. `coppice up`, if it runs the node here, leaves it down, however it
/// ends; others are asked by their API. Returns when it has been asked.
int stop(const cluster_config& config, const std::string& config_path, const std::string& node,
         const terminal& to);

/// Has `coppice up` start a node that is down, or is stopping, from the current file. Waits until
/// it is ready.
int start(const cluster_config& config, const std::string& config_path, const std::string& node,
          const terminal& to);

/// Has `coppice up` run the first `count` nodes of a range, and no others. Starts and stops them
/// one at a time, and waits for each. `last_too`: also stops the last node that serves a group.
int scale(const cluster_config& config, const std::string& config_path, const std::string& range,
          std::uint32_t count, bool last_too, const terminal& to);

/// Has other nodes asked in the place of this one, and waits until nobody waits for its answers; or
/// ends that. `last_too`: also if no other node runs one of its groups.
int drain(const cluster_config& config, const std::string& node, bool on, bool last_too,
          const terminal& to);

struct restart_request {
  std::vector<std::string> names{};  ///< empty: all nodes
  bool accepts_outage = false;
  bool accepts_unreadable = false;
  bool only_checks = false;
  std::chrono::milliseconds watch{3'000};  ///< for each node; 0: not at all
  bool scans_store = false;  ///< even if the catalog is complete
  std::string program{};  ///< a local program to check instead of those in the cluster file
  bool allows_down = false;  ///< that check passes if neither a node nor the store answers
};
/// Applies the cluster file: stops removed nodes, restarts the others one at a time, and starts
/// added ones. After Ctrl-C it finishes the current node only.
int restart(const cluster_config& config, const std::string& config_path,
            const restart_request& request, const terminal& to);

}  // namespace coppice::command
