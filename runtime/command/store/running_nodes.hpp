// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>

#include <string>
#include <vector>

namespace coppice::command {

/// Fails with `running` if `coppice up` has a process for a node on this machine, or if a node's
/// peer or HTTP address accepts a connection. Needs no credentials. Otherwise returns the nodes
/// whose state is unknown because their machines do not answer.
result<std::vector<std::string>> require_stopped_nodes(const cluster_config& config,
                                                       const std::string& config_path);

}  // namespace coppice::command
