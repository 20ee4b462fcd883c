// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/group_hosting.hpp>

#include <algorithm>

namespace coppice::command {

bool belongs_to_other_group(const http::group_row& group, const http::group_report& all) {
  return std::ranges::any_of(all.groups, [&group](const http::group_row& owner) {
    return group.path == owner.path + ".feed" || group.path.starts_with(owner.path + ".inbox/");
  });
}

std::set<std::string> paths_hosted_by(const node_groups& node) {
  std::set<std::string> paths;
  for (const http::group_row& group : node.report.groups)
    if (group.is_hosted) paths.insert(group.path);
  return paths;
}

std::string only_here(const node_groups& node, const std::set<std::string>& hosted,
                      const std::set<std::string>& leaving) {
  const auto stays = [&leaving](const http::group_row::place& other) {
    return !leaving.contains(other.node) &&
           (other.state == "up" || other.state == "suspect" || other.state == "not ready");
  };
  std::string list;
  for (const http::group_row& group : node.report.groups)
    if (hosted.contains(group.path) && std::ranges::none_of(group.places, stays) &&
        !belongs_to_other_group(group, node.report))
      list += (list.empty() ? "" : ", ") + group_with_role(group.path, group.role.value_or(""));
  return list;
}

std::string group_with_role(const std::string& path, const std::string& role) {
  return role.empty() ? path : path + " (role '" + role + "')";
}

}  // namespace coppice::command
