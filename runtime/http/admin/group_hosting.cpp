// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/admin/group_hosting_private.hpp>

#include <algorithm>

namespace coppice::http {

bool belongs_to_other_group(const group_row& group, const group_report& all) {
  return std::ranges::any_of(all.groups, [&group](const group_row& owner) {
    return group.path == owner.path + ".feed" || group.path.starts_with(owner.path + ".inbox/");
  });
}

std::set<std::string> paths_hosted_by(const group_report& node) {
  std::set<std::string> paths;
  for (const group_row& group : node.groups)
    if (group.is_hosted) paths.insert(group.path);
  return paths;
}

std::string only_here(const group_report& node, const std::set<std::string>& hosted,
                      const std::set<std::string>& leaving) {
  const auto stays = [&leaving](const group_row::place& other) {
    return !leaving.contains(other.node) &&
           (other.state == "up" || other.state == "suspect" || other.state == "not ready");
  };
  std::string list;
  for (const group_row& group : node.groups)
    if (hosted.contains(group.path) && std::ranges::none_of(group.places, stays) &&
        !belongs_to_other_group(group, node))
      list += (list.empty() ? "" : ", ") + group_with_role(group.path, group.role.value_or(""));
  return list;
}

std::string group_with_role(const std::string& path, const std::string& role) {
  return role.empty() ? path : path + " (role '" + role + "')";
}

}  // namespace coppice::http
