// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/api.hpp>

#include <set>
#include <string>
#include <vector>

/// Which groups a node hosts, according to its report. Pure.
namespace coppice::http {

/// Whether the group is an inbox, which runs wherever its group does although peers may not have
/// added theirs yet, or a topic's feed, which serves only its own node.
bool belongs_to_other_group(const group_row& group, const group_report& all);

std::set<std::string> paths_hosted_by(const group_report& node);

/// Those of the `hosted` groups that no node would serve without this one and those in `leaving`,
/// as a list for an operator. Empty if there are none.
std::string only_here(const group_report& node, const std::set<std::string>& hosted,
                      const std::set<std::string>& leaving = {});

/// Such as "/shop/stock (role 'data')".
std::string group_with_role(const std::string& path, const std::string& role);

}  // namespace coppice::http
