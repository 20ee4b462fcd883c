// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/host_rules_private.hpp>

#include <coppice/runtime/base/quoting_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

bool is_running(opinion of) { return of == opinion::up || of == opinion::suspect; }

bool has_serving_peer(const host_rules::group& of) {
  return std::ranges::any_of(
      of.elsewhere, [](const group_view::place& x) { return is_running(x.opinion) && !x.leaving; });
}

/// Why a node with the group's role does not host it. The order is that of the report.
enum class host_state : std::uint8_t { drained, without_group, down, never_met, scaled_in };

host_state state_of(const coppice::member& node, const host_rules::group& of, bool is_optional) {
  const auto is_drained = [&node](const group_view::place& x) {
    return x.node == node.name && x.leaving;
  };
  if (node.self || std::ranges::any_of(of.elsewhere, is_drained)) return host_state::drained;
  if (is_running(node.opinion)) return host_state::without_group;
  if (is_optional && (node.absent || node.opinion != opinion::unreachable))
    return host_state::scaled_in;
  return node.opinion == opinion::unknown ? host_state::never_met : host_state::down;
}

const char* label_of(host_state state) {
  switch (state) {
    case host_state::drained: return "drained";
    case host_state::without_group: return "running without the group";
    case host_state::down: return "stopped or unreachable";
    case host_state::never_met: return "not reached yet";
    case host_state::scaled_in: return "optional and stopped";
  }
  return "";
}

std::string first_names(const std::vector<std::string>& names) {
  constexpr std::size_t max_shown = 3;
  std::string text;
  for (std::size_t i = 0; i < std::min(names.size(), max_shown); ++i)
    text += (i == 0 ? "" : ", ") + names[i];
  if (names.size() > max_shown)
    text += " and " + std::to_string(names.size() - max_shown) + " more";
  return text;
}

missing_host explain(const host_rules::group& of, const host_rules::observation& now) {
  const declared_group& group = of.declared;
  missing_host found{group.path, group.role, unknown_role_text(group, now.members)};
  if (!found.text.empty()) return found;
  std::map<host_state, std::vector<std::string>> nodes;
  for (const coppice::member& node : now.members)
    if (group.role.empty() || lists_role(node, group.role))
      nodes[state_of(node, of, now.optional_nodes.contains(node.name))].push_back(node.name);
  std::string causes;
  for (const auto& [state, names] : nodes)
    causes += (causes.empty() ? "" : "; ") + first_names(names) +
              (names.size() == 1 ? " is " : " are ") + label_of(state);
  const bool awaits_peers =
      now.uptime < host_rules::peer_start_time && nodes.contains(host_state::never_met) &&
      !nodes.contains(host_state::drained) && !nodes.contains(host_state::down);
  found.is_problem = !awaits_peers && !(nodes.size() == 1 && nodes.contains(host_state::scaled_in));
  found.text = escaped("the group " + group.path + " has no host" +
                           (group.role.empty() ? "" : " with its role '" + group.role + '\'') +
                           ": " + causes,
                       escape_style::line);
  return found;
}

}  // namespace

std::vector<missing_host> host_rules::observe(const observation& now) {
  const auto before = std::exchange(missing_since_, {});
  std::vector<missing_host> found;
  for (const group& each : now.groups) {
    if (!needs_host(each.declared) || has_serving_peer(each)) continue;
    const auto known = before.find(each.declared.path);
    const auto since = known == before.end() ? now.uptime : known->second;
    missing_since_[each.declared.path] = since;
    if (now.uptime - since >= settling_time) found.push_back(explain(each, now));
  }
  return found;
}

}  // namespace coppice::detail
