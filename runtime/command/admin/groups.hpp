// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/http/api.hpp>

#include <string>
#include <string_view>
#include <vector>

/// `coppice groups`: shows where actor groups run and how their requests are routed.
namespace coppice::command {

struct node_groups {
  std::string name;
  std::string trouble{};  ///< why the node did not respond; if set, `report` is empty
  http::group_report report{};
};

/// Parses the response of /api/groups. Fails if it is malformed.
result<node_groups> read_groups(std::string_view json);
/// One line for each group whose actors are too busy to leave the node.
std::vector<std::string> staying_keys(const node_groups& node);
/// Formats the reports as a table.
std::string groups_table(const std::vector<node_groups>& nodes);

/// Queries the nodes in parallel and prints their reports. Returns 0 if all responded.
int show_groups(const cluster_config& config, const std::vector<std::string>& names, bool json,
                const terminal& to);

}  // namespace coppice::command
