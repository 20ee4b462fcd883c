// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/admin/groups.hpp>

#include <set>
#include <string>
#include <vector>

/// Which groups a node hosts, according to its report. Pure.
namespace coppice::command {

/// Whether the group is an inbox, which runs wherever its group does although peers may not have
/// added theirs yet, or a topic's feed, which serves only its own node.
bool belongs_to_other_group(const http::group_row& group, const http::group_report& all);

std::set<std::string> paths_hosted_by(const node_groups& node);

/// Those of the `hosted` groups that no node would serve without this one and those in `leaving`,
/// as a list for an operator. Empty if there are none.
std::string only_here(const node_groups& node, const std::set<std::string>& hosted,
                      const std::set<std::string>& leaving = {});

/// Such as "/shop/stock (role 'data')".
std::string group_with_role(const std::string& path, const std::string& role);

}  // namespace coppice::command
