// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/cluster.hpp>
#include <coppice/runtime/cluster/group_roles_private.hpp>
#include <coppice/runtime/cluster/hosting_private.hpp>
#include <coppice/supervision/group_declarations_private.hpp>

#include <chrono>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace coppice::detail {

/// A group that no node hosts, as far as this node can tell.
struct missing_host {
  std::string path;
  std::string role;
  std::string text;  ///< the same on all nodes that agree on the cause
  bool is_problem = true;  ///< false: it is expected, and only a warning
};

/// Decides which groups of a node have no host, and whether an operator has to act. Pure.
class host_rules {
 public:
  /// Announcements take a moment, so a group must lack a host for this long to be reported.
  static constexpr std::chrono::milliseconds settling_time{2'000};
  /// For this long after its start, a node assumes that peers it has never met are starting too.
  static constexpr std::chrono::milliseconds peer_start_time = std::chrono::minutes{5};

  /// A group that this node declares, but does not serve: it lacks the role, or is drained.
  struct group {
    declared_group declared;
    std::vector<group_view::place> elsewhere{};
  };
  struct observation {
    std::chrono::milliseconds uptime{0};
    std::vector<group> groups{};
    std::vector<coppice::member> members{};  ///< all nodes of the cluster file, including this one
    std::set<std::string> optional_nodes{};
  };

  std::vector<missing_host> observe(const observation& now);

 private:
  std::map<std::string, std::chrono::milliseconds> missing_since_;  ///< uptimes, by path
};

}  // namespace coppice::detail
