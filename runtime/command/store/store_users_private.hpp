// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/status.hpp>

#include <cstddef>
#include <string>
#include <vector>

/// Compares what a command finds through its cluster file with what the running nodes use. The file
/// may be outdated, or may have been edited ahead of a change.
namespace coppice::command {

/// The nodes of this cluster that answer, and that have opened their store. One that has lost the
/// home still uses the other shards.
std::vector<node_row> ask_store_users(const cluster_config& config, const std::string& config_path);

/// Fails with `invalid` if users reach a store, but none the one with this `database::id`.
result<void> check_store_is_in_use(const std::vector<node_row>& users, const std::string& id);

/// A store without shards is its own home.
bool reaches_home(const node_row& user);
bool reaches_shard(const node_row& user, std::size_t shard);

}  // namespace coppice::command
