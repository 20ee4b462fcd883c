// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/status.hpp>

#include <functional>
#include <string>
#include <vector>

namespace coppice::command {

/// A loaded dump has the identity of its original, but not the later commits. Fails with `invalid`
/// if the file has another URL for the store or a shard than a running node, and that database
/// lacks a commit of the node. Other mismatches are left to the checks of identities. `warn` may be
/// null. It hears of a database that cannot be compared, and of missing commits whose node has lost
/// its own database, which are no failure.
result<void> check_is_no_stale_clone(const cluster_config& config,
                                     const std::vector<node_row>& nodes,
                                     const std::function<void(const std::string&)>& warn = {});

}  // namespace coppice::command
