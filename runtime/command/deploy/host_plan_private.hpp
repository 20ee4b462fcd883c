// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/admin/groups.hpp>
#include <coppice/runtime/command/deploy/rolling.hpp>
#include <coppice/supervision/group_declarations_private.hpp>

#include <optional>
#include <set>
#include <string>
#include <vector>

/// Predicts which nodes host each group during and after a `coppice restart`. Pure.
namespace coppice::command {

/// A node of the cluster file.
struct planned_host {
  std::string name;
  std::vector<std::string> roles{};  ///< in the file
  std::optional<http::group_report> running{};  ///< none: it does not answer
  /// The groups of the program that it will run. None: that has not described them.
  std::optional<std::vector<detail::declared_group>> next{};
  bool is_stopped = false;  ///< it is known not to run now
};

struct host_plan {
  std::vector<planned_host> nodes{};
  std::vector<rolling_task> tasks{};
  bool knows_order = true;  ///< false: another tool restarts the nodes, in any order
};

/// Sentences.
struct host_findings {
  std::set<std::string> refusals{};  ///< the restart needs --yes
  std::set<std::string> warnings{};
};

/// Refuses a plan that takes a group's last host, that adds a group without a host, or that runs a
/// singleton under two paths. The pause while a group's only host restarts is accepted. A node
/// whose program is not described is assumed to keep its groups, and to get those that the others
/// add.
host_findings check_hosts(const host_plan& plan);

}  // namespace coppice::command
