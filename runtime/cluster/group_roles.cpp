// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/group_roles_private.hpp>

#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>

namespace coppice::detail {

std::map<std::string, declared_group> declared_groups_of(core& home) {
  node_context& context = context_of(home);
  std::map<std::string, declared_group> by_path;
  for (const declared_group& group : context.get_or_create(context.declarations).all())
    by_path[group.path] = group;
  return by_path;
}

bool lists_role(const coppice::member& node, const std::string& role) {
  return std::ranges::find(node.roles, role) != node.roles.end();
}

bool needs_host(const declared_group& group) {
  const bool is_inbox = group.is_added_later && group.path.find(".inbox/") != std::string::npos;
  return !is_inbox && group.role != role_of_no_node;
}

std::string unknown_role_text(const declared_group& group,
                              const std::vector<coppice::member>& members) {
  const auto has_role = [&group](const coppice::member& node) {
    return lists_role(node, group.role);
  };
  if (group.role.empty() || !needs_host(group) || std::ranges::any_of(members, has_role)) return {};
  return escaped("no node of the cluster file has the role '" + group.role +
                     "', which a host of the group " + group.path +
                     " needs: add it to a node's `roles`, or correct the group's `role`",
                 escape_style::line);
}

}  // namespace coppice::detail
