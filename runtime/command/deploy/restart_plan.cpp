// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/restart_plan.hpp>
#include <coppice/runtime/config/app_table_private.hpp>
#include <coppice/runtime/config/formats.hpp>

#include <algorithm>

namespace coppice::command {

namespace {

error needs_full_restart(const std::string& change) {
  return error{errc::failed, change +
                                 "; this cannot be applied to a running cluster: stop all nodes "
                                 "and `coppice up`, then start them again"};
}

/// A host name may be another spelling of the same address, so only literals are compared.
bool address_has_changed(const std::string& from, const std::string& to) {
  const auto a = detail::endpoint_of(from), b = detail::endpoint_of(to);
  if (!a || !b) return false;
  const auto literal = [](const std::string& host) {
    return host.find(':') != std::string::npos ||
           host.find_first_not_of("0123456789.") == std::string::npos;
  };
  return a->port != b->port || a->unix_path != b->unix_path ||
         (a->host != b->host && literal(a->host) && literal(b->host));
}

result<void> check_running_nodes(const cluster_config& file, const cluster_survey& survey) {
  if (auto same = check_protocols(survey.rows); !same) return same;
  std::string moved;
  for (std::size_t i = 0; i < survey.rows.size(); ++i) {
    if (survey.rows[i].is_foreign) return error{errc::failed, survey.rows[i].trouble};
    if (!survey.rows[i].trouble.empty()) continue;
    if (auto compatible = check_compatible(survey.settings[i], file); !compatible)
      return compatible;
    if (!address_has_changed(survey.settings[i].address, file.nodes[i].address)) continue;
    // Two nodes connect as long as one of them knows the address of the other.
    if (!moved.empty())
      return error{errc::failed, "the addresses of both " + moved + " and " + file.nodes[i].name +
                                     " have changed, so neither could connect to the other during "
                                     "the restart: change one `address` per `coppice restart`"};
    moved = file.nodes[i].name;
  }
  return {};
}

/// Nodes that still run, but are not in the file.
std::set<std::string> removed_nodes(const cluster_config& file, const cluster_survey& survey) {
  std::set<std::string> removed = survey.kept;
  for (const node_row& row : survey.rows)
    for (const auto& [name, opinion] : row.opinions)
      if (opinion == "up" || opinion == "suspect") removed.insert(name);
  for (const node_config& node : file.nodes) removed.erase(node.name);
  return removed;
}

error still_runs(const std::string& name, const cluster_survey& survey) {
  return error{errc::failed,
               name + " was removed from the cluster file but is still running" +
                   (survey.kept.contains(name)
                        ? ": run `coppice stop " + name + "` first"
                        : ", and no `coppice up` on this machine manages it: first stop it where "
                          "it runs, with `systemctl disable --now coppice@" +
                              name + "` or `coppice stop " + name + '`')};
}

/// The running nodes that would refuse `name`, each after a space.
std::string unaware_of(const std::string& name, const cluster_survey& survey) {
  std::string names;
  for (const node_row& row : survey.rows)
    if (row.trouble.empty() && row.name != name && !has_member(row, name)) names += ' ' + row.name;
  return names;
}

/// A restart may repair the nodes that are not ready, and the others must wait for them anyway.
std::vector<std::string> unready_first(const cluster_survey& survey) {
  std::vector<std::string> names;
  for (const bool ready : {false, true})
    for (const node_row& row : survey.rows)
      if (row.ready == ready) names.push_back(row.name);
  return names;
}

error would_be_refused(const std::string& name, const cluster_survey& survey) {
  for (const node_row& row : survey.rows)
    if (row.has_no_launcher && row.trouble.empty() && !has_member(row, name))
      return error{errc::failed, name + " would be refused by " + row.name +
                                     ", which has an older cluster file and no launcher: stop " +
                                     row.name + " first"};
  return error{errc::failed, name +
                                 " would be refused by nodes that were started before it was "
                                 "added to the cluster file: run `coppice restart" +
                                 unaware_of(name, survey) + ' ' + name +
                                 "`, which restarts them and then starts it"};
}

}  // namespace

running_settings settings_of(const cluster_config& config) {
  return {.cluster = config.cluster.name,
          .nodes = config.nodes.size(),
          .insecure = config.tls.insecure};
}

result<void> check_compatible(const running_settings& running, const cluster_config& file) {
  if (running.cluster != file.cluster.name)
    return needs_full_restart("the running cluster is named '" + running.cluster +
                              "', but the file names it '" + file.cluster.name +
                              "' (the name also selects the stored data)");
  if ((running.nodes == 1) != (file.nodes.size() == 1))
    return needs_full_restart("the number of nodes changes from " + std::to_string(running.nodes) +
                              " to " + std::to_string(file.nodes.size()) +
                              ", and a single node assumes exclusive use of the store");
  if (running.nodes > 1 && running.insecure && *running.insecure != file.tls.insecure)
    return needs_full_restart("`insecure` in [tls] has changed");
  return {};
}

result<void> check_unattended(const cluster_config& previous, const cluster_config& file) {
  const std::string advice = ", which only `coppice restart` or `coppice start` applies";
  if (previous.store.url != file.store.url || previous.store.file != file.store.file ||
      previous.store.shards != file.store.shards)
    return error{errc::failed, "[store] has changed, and may name another store"};
  int moved = 0;
  for (const node_config& node : previous.nodes) {
    const auto now = node_named(file, node.name);
    if (!now) return error{errc::failed, node.name + " was removed from the cluster file" + advice};
    if (node.program != now->program || node.arguments != now->arguments ||
        node.directory != now->directory)
      return error{errc::failed, "the command line of " + node.name + " has changed" + advice};
    if (detail::app_of(previous, node) != detail::app_of(file, *now))
      return error{errc::failed, "the [app] settings of " + node.name + " have changed" + advice};
    for (const std::string& role : node.roles)
      if (std::ranges::find(now->roles, role) == now->roles.end())
        return error{errc::failed,
                     (node.name + " has lost the role '").append(role).append("'") + advice};
    if (address_has_changed(node.address, now->address)) ++moved;
  }
  if (moved > 1) return error{errc::failed, "the addresses of several nodes have changed"};
  return {};
}

result<std::vector<rolling_task>> plan_restart(const cluster_config& file,
                                               const cluster_survey& survey,
                                               const std::vector<std::string>& names,
                                               bool accept_outage) {
  if (const auto checked = check_running_nodes(file, survey); !checked) return checked.error();
  std::vector<rolling_task> tasks;
  for (const std::string& name : removed_nodes(file, survey)) {
    if (!names.empty() || !survey.kept.contains(name)) return still_runs(name, survey);
    tasks.push_back({node_action::stop, name});
  }
  std::set<std::string> added;
  std::vector<std::string> order = names.empty() ? unready_first(survey) : names;
  std::size_t present = 0;
  for (const node_row& row : survey.rows) {
    if (row.is_skipped()) {
      std::erase(order, row.name);
      continue;
    }
    ++present;
    if (!row.trouble.empty() &&
        (survey.unstarted.contains(row.name) || !unaware_of(row.name, survey).empty()))
      added.insert(row.name);
  }
  if (order.empty())
    return error{errc::failed, "all named nodes are skipped, so there is nothing to restart"};
  if (!added.empty() && !tasks.empty() && tasks.size() == survey.kept.size())
    return error{errc::failed,
                 "the file replaces every node of this `coppice up`, which exits with its last "
                 "node: add the new nodes first, and remove the old ones in a second restart"};
  if (present - added.size() < 2 && !accept_outage)
    return error{errc::invalid,
                 added.empty()
                     ? "the cluster has one node, so the service is unavailable while it "
                       "restarts: confirm with --yes"
                     : "only one of the running nodes stays, so the service is "
                       "unavailable while it restarts: add the new nodes first and remove "
                       "the old ones in a second restart, or confirm with --yes"};
  std::set<std::string> planned;
  for (const std::string& name : order)
    if (!added.contains(name) && planned.insert(name).second)
      tasks.push_back({node_action::restart, name});
  for (const std::string& name : order) {
    if (!added.contains(name) || !planned.insert(name).second) continue;
    for (const node_row& row : survey.rows)
      if (row.trouble.empty() && !has_member(row, name) && !planned.contains(row.name))
        return would_be_refused(name, survey);
    tasks.push_back({node_action::start, name});
  }
  for (const std::string& name : added)
    if (!planned.contains(name)) tasks.push_back({node_action::leave_down, name});
  return tasks;
}

std::string skipped_nodes_text(const cluster_survey& survey,
                               const std::vector<std::string>& names) {
  std::string absent, text;
  for (const node_row& row : survey.rows) {
    if (!names.empty() && std::ranges::find(names, row.name) == names.end()) continue;
    if (row.absent) absent += (absent.empty() ? "" : ", ") + row.name;
    else if (row.has_no_launcher)
      text +=
          row.name +
          ": skipped, because no launcher runs it; restart it yourself if it needs the change\n";
  }
  return absent.empty() ? text : absent + ": not running, skipped\n" + text;
}

result<void> check_can_join(const cluster_config& file, const cluster_survey& survey,
                            const std::string& name) {
  if (auto checked = check_running_nodes(file, survey); !checked) return checked;
  if (const auto removed = removed_nodes(file, survey); !removed.empty())
    return still_runs(*removed.begin(), survey);
  if (!unaware_of(name, survey).empty()) return would_be_refused(name, survey);
  return {};
}

}  // namespace coppice::command
