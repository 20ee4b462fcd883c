// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/status.hpp>

#include <string>
#include <vector>

namespace coppice::command {

/// Whether a node that starts from this file would get the store that the running nodes use. Fails
/// if the file names another store, or if no node reaches its store. Creates no store.
result<void> check_store(const cluster_config& config, const std::string& config_path,
                         const std::vector<node_row>& nodes);

}  // namespace coppice::command
