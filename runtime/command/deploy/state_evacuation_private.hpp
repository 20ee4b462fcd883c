// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/steer_private.hpp>

#include <set>
#include <string>

namespace coppice::command {

/// Drains a node before its stop, until its `in_memory` groups have left it. A stop would discard
/// a state that cannot move. The drain ends with this object, unless the node is stopping by then.
class state_evacuation {
 public:
  /// The arguments must outlive it.
  state_evacuation(const cluster_config& config, const node_config& node, const terminal& to)
      : config_(config), node_(node), to_(to) {}
  state_evacuation(const state_evacuation&) = delete;
  state_evacuation& operator=(const state_evacuation&) = delete;
  ~state_evacuation();

  /// Returns why a stop would lose state, or the empty text. It waits as long as actors keep
  /// leaving. Those that stay busy are left to the stop.
  std::string run(const std::set<std::string>& paths);
  void on_stopping() noexcept { has_drained_ = false; }

 private:
  const cluster_config& config_;
  const node_config& node_;
  const terminal& to_;
  bool has_drained_ = false;
};

}  // namespace coppice::command
