// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/status.hpp>

#include <optional>
#include <string>
#include <vector>

namespace coppice::command {

/// The file that a single node's --data argument puts in place of `file` in [store]; empty: none.
/// A relative path resolves to `in_use` if that ends with it, because the node's directory may be
/// unknown.
std::string data_argument(const cluster_config& config, const std::string& in_use);

/// Whether a node that starts from this file would get the store that the running nodes use. Fails
/// if the file names another store, does not lead to each of its shards, or if no node
/// reaches its store. Creates no store.
result<void> check_store(cluster_config config, const std::string& config_path,
                         const std::vector<node_row>& nodes);

/// Fails if a restarted node could not become ready, because it must first write to a full server.
result<void> check_store_has_space(const cluster_config& config,
                                   const std::vector<node_row>& nodes);

}  // namespace coppice::command
