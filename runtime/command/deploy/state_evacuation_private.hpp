// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/steer_private.hpp>

#include <set>
#include <string>

namespace coppice::command {

/// Drains a node before its stop until its `in_memory` groups, at `paths`, have left it. A stop
/// would discard a state that cannot move. Returns the problem of such a state, and has then undone
/// the drain. Busy actors are left to the stop.
std::string evacuate_states(const cluster_config& config, const node_config& node,
                            const std::set<std::string>& paths);

}  // namespace coppice::command
