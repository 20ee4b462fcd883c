// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/host_plan_private.hpp>

#include <coppice/runtime/command/admin/groups.hpp>
#include <coppice/runtime/http/admin/group_hosting_private.hpp>

#include <algorithm>
#include <map>
#include <utility>

namespace coppice::command {

namespace {

/// A group in one process.
struct local_group {
  bool is_hosted = false;
  std::optional<std::string> role{};  ///< see `http::group_row`
  bool is_singleton = false;
  bool is_added_later = false;
};
using process_groups = std::map<std::string, local_group>;  ///< by path
using cluster_groups = std::map<std::string, process_groups>;  ///< by node

bool has_role(const std::vector<std::string>& roles, const std::string& role) {
  return role.empty() || std::ranges::find(roles, role) != roles.end();
}

std::set<std::string> hosts_of(const cluster_groups& cluster, const std::string& path) {
  std::set<std::string> names;
  for (const auto& [node, groups] : cluster)
    if (const auto found = groups.find(path); found != groups.end() && found->second.is_hosted)
      names.insert(node);
  return names;
}

/// Each group that any node has, with the role that one of them knows.
process_groups merged(const cluster_groups& cluster) {
  process_groups all;
  for (const auto& [node, groups] : cluster)
    for (const auto& [path, group] : groups) {
      local_group& known = all.try_emplace(path, group).first->second;
      if (group.role && group.role != detail::role_of_no_node) known = group;
    }
  return all;
}

std::string joined(const std::set<std::string>& names, const char* separator) {
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "" : separator) + name;
  return text;
}

class host_check {
 public:
  explicit host_check(const host_plan& plan) : plan_(plan) {
    read_running_nodes();
    for (const planned_host& node : plan.nodes)
      if (node.next) described_[node.name] = described_groups(node);
    all_before_ = merged(before_);
    all_described_ = merged(described_);
    find_dropped_groups();
    after_ = before_;
    for (const planned_host& node : plan.nodes) {
      if (is_started(node)) after_[node.name] = groups_after_start(node);
      else if (node.running && node.running->draining) drain(after_[node.name]);
    }
  }

  host_findings run() && {
    for (const auto& [path, group] : merged(after_)) {
      if (hosts_of(after_, path).empty()) report_missing_host(path, group);
      else if (plan_.knows_order) check_hand_over(path, group);
    }
    check_dropped_groups();
    return std::move(found_);
  }

 private:
  static void drain(process_groups& groups) {
    for (auto& [path, group] : groups) group.is_hosted = false;
  }

  bool is_started(const planned_host& node) const {
    return std::ranges::any_of(plan_.tasks, [&node](const rolling_task& task) {
      return task.node == node.name && (task.action == node_action::start ||
                                        (task.action == node_action::restart && !node.is_stopped));
    });
  }

  void read_running_nodes() {
    for (const planned_host& node : plan_.nodes) {
      if (!node.running) continue;
      process_groups& groups = before_[node.name];
      for (const http::group_row& row : node.running->groups)
        if (!belongs_to_other_group(row, *node.running))
          groups[row.path] = {row.is_hosted, row.role, row.is_singleton, row.is_added_later};
      if (node.running->draining) drained_.insert(node.name);
    }
  }

  void find_dropped_groups() {
    for (const auto& [node, groups] : before_)
      for (const auto& [path, group] : groups)
        if (described_.contains(node) && group.is_hosted && !group.is_added_later &&
            !all_described_.contains(path))
          dropped_[path] = group;
  }

  static process_groups described_groups(const planned_host& node) {
    process_groups groups;
    for (const detail::declared_group& group : node.next.value())
      groups[group.path] = {has_role(node.roles, group.role), group.role, group.is_singleton};
    return groups;
  }

  process_groups groups_after_start(const planned_host& node) const {
    process_groups groups = node.running ? before_.at(node.name) : all_before_;
    if (node.next) {
      std::erase_if(groups, [&node](const auto& each) {
        return !node.running || !each.second.is_added_later;
      });
      for (const auto& [path, group] : described_.at(node.name)) groups[path] = group;
    } else {
      std::erase_if(groups, [this](const auto& each) {
        return !each.second.is_hosted && dropped_.contains(each.first);
      });
      for (const auto& [path, group] : all_described_)
        if (group.role != detail::role_of_no_node &&
            (groups.contains(path) || !all_before_.contains(path)))
          groups[path] = group;
    }
    for (auto& [path, group] : groups)
      if (group.role) group.is_hosted = has_role(node.roles, *group.role);
    return groups;
  }

  /// Whether a node that this restart leaves alone, and that `is_wanted`, has the role.
  template <class Filter>
  bool has_untouched_node(const std::string& role, Filter is_wanted) const {
    return std::ranges::any_of(plan_.nodes, [&](const planned_host& node) {
      return !is_started(node) && is_wanted(node) && has_role(node.roles, role);
    });
  }

  void report_missing_host(const std::string& path, const local_group& group) {
    const std::set<std::string> hosts = serving(path);
    const bool is_consumed_elsewhere = group.role == detail::role_of_no_node;
    const std::string role = is_consumed_elsewhere ? "" : group.role.value_or("");
    // A router of `cluster::group` has no role either.
    if (hosts.empty() && role.empty()) return;
    if (has_untouched_node(role, [](const planned_host& x) { return !x.running && !x.is_stopped; }))
      return;  // that node does not answer, and may host the group
    const std::string subject = "the group " + http::group_with_role(path, role);
    const std::string advice =
        role.empty()
            ? "keep the group in the program of a node"
            : "give that role to a node that runs the group's program, or correct the role";
    const bool is_new = !all_before_.contains(path) && !before_.empty();
    if (!hosts.empty())
      found_.refusals.insert(subject + " would lose its last host, which is now " +
                             joined(hosts, " or ") + ": " + advice);
    else if (has_untouched_node(role, [](const planned_host& x) { return x.is_stopped; }))
      found_.warnings.insert(subject + " has no host until a stopped node with that role starts");
    else
      (is_new ? found_.refusals : found_.warnings)
          .insert(subject + " would have no host: " + advice);
  }

  /// The hosts that take the group's requests now.
  std::set<std::string> serving(const std::string& path) const {
    std::set<std::string> names = hosts_of(before_, path);
    std::erase_if(names, [this](const std::string& name) { return drained_.contains(name); });
    return names;
  }

  /// The group has hosts in the end, but the old ones may all go before the first new one comes.
  void check_hand_over(const std::string& path, const local_group& group) {
    const std::set<std::string> successors = hosts_of(after_, path);
    std::set<std::string> hosts = serving(path);
    if (hosts.empty()) return;
    for (const rolling_task& task : plan_.tasks) {
      if (task.action != node_action::restart && task.action != node_action::start) continue;
      if (successors.contains(task.node)) return;
      if (hosts.erase(task.node) == 0 || !hosts.empty()) continue;
      found_.refusals.insert("the group " + http::group_with_role(path, group.role.value_or("")) +
                             " would have no host between the restart of " + task.node +
                             " and the start of " + joined(successors, " or ") +
                             ": deploy its new host first, and take it from " + task.node +
                             " afterwards");
      return;
    }
  }

  /// A description cannot tell a renamed singleton from one that is replaced by an unrelated one.
  void check_dropped_groups() {
    for (const auto& [path, group] : dropped_) {
      const std::set<std::string> rivals =
          group.is_singleton ? new_singletons_beside(path) : std::set<std::string>{};
      if (!rivals.empty())
        found_.refusals.insert(
            "the new build no longer has the singleton " + path + ", and adds " +
            joined(rivals, " and ") +
            ": if it was renamed, it would run twice until the last old node stops; see \"Renaming "
            "a singleton\" in docs/operating/deploying.md");
      else if (group.is_singleton)
        found_.warnings.insert("the new build no longer has the singleton " + path);
      else if (group.role)  // a channel, which no description lists, has none
        found_.warnings.insert("the new build no longer has the group " + path +
                               ", so old nodes cannot reach it once its hosts have restarted");
    }
  }

  /// The singletons that no node has now, and that could run while another node runs `old_path`.
  std::set<std::string> new_singletons_beside(const std::string& old_path) const {
    std::set<std::string> paths;
    for (const auto& [path, group] : all_described_) {
      if (!group.is_singleton || all_before_.contains(path)) continue;
      std::set<std::string> hosts = hosts_of(after_, path);
      if (hosts.empty()) continue;
      hosts.merge(hosts_of(before_, old_path));
      if (hosts.size() > 1) paths.insert(path);
    }
    return paths;
  }

  const host_plan& plan_;
  cluster_groups before_, described_, after_;
  process_groups all_before_, all_described_;
  process_groups dropped_;  ///< a described node hosts them now, and no description has them
  std::set<std::string> drained_;
  host_findings found_;
};

}  // namespace

host_findings check_hosts(const host_plan& plan) { return host_check{plan}.run(); }

}  // namespace coppice::command
