// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/cluster.hpp>
#include <coppice/supervision/group_declarations_private.hpp>

#include <map>
#include <string>
#include <vector>

/// The roles that a node's groups need, and whether its cluster has them.
namespace coppice::detail {

/// What the builders of this actor system have added, by path. Any thread.
std::map<std::string, declared_group> declared_groups_of(core& home);

bool lists_role(const coppice::member& node, const std::string& role);
/// Whether some node of this cluster has to host the group. An inbox follows its group, and
/// another program may consume a queue.
bool needs_host(const declared_group& group);
/// A sentence if none of these nodes has the group's role; otherwise empty.
std::string unknown_role_text(const declared_group& group,
                              const std::vector<coppice::member>& members);

}  // namespace coppice::detail
