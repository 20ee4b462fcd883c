// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/admin/groups.hpp>
#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/command/status.hpp>
#include <coppice/runtime/http/admin/group_hosting_private.hpp>

#include <set>
#include <string>
#include <vector>

/// Shared by the commands of steer.hpp.
namespace coppice::command {

/// Prints `node: why` and returns the exit code of a failure.
int failed(const terminal& to, const std::string& node, const std::string& why);

/// Advice to append to the error of a call if the node may not be running; otherwise empty.
std::string how_to_start(const error& e);

/// Posts `{key: value}` to the node's API, prints `done` or the error, and returns the exit code.
/// `is_confirmed`: the caller has made its own check for the last host of a group.
int post(const cluster_config& config, const node_config& node, const std::string& path,
         const char* key, const std::string& value, const std::string& done, const terminal& to,
         bool is_confirmed = false);

result<node_row> row_of(const cluster_config& config, const node_config& node);
result<node_groups> groups_of(const cluster_config& config, const node_config& node);
/// The reports of those of the named nodes that answer.
std::vector<node_groups> groups_of(const cluster_config& config,
                                   const std::set<std::string>& names);
/// The peers that host any of the node's groups.
std::set<std::string> other_hosts(const node_groups& of);

/// Like `groups_of`, but polls for up to five seconds while `only_here` names a group: a node
/// learns of its peers' groups only after it has connected to them.
result<node_groups> await_peer_groups(const cluster_config& config, const node_config& node,
                                      const std::set<std::string>& leaving = {});

/// Explains how to start a node that no local `up` manages.
std::string start_elsewhere(const std::string& node, bool up_is_running);

}  // namespace coppice::command
