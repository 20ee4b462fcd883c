// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/build_check_private.hpp>

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/command/steer_private.hpp>
#include <coppice/runtime/command/store/store_access_private.hpp>
#include <coppice/runtime/command/up_config.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/shards/shard_servers_private.hpp>

#include <algorithm>
#include <filesystem>
#include <iterator>
#include <ostream>
#include <utility>

namespace coppice::command {

namespace {

/// Most nodes have the same build, and the check compares all pairs.
void add_distinct(std::vector<detail::build_description>& to, detail::build_description build) {
  const std::string bytes = detail::encode_report({build});
  if (std::ranges::none_of(to, [&](const auto& x) { return detail::encode_report({x}) == bytes; }))
    to.push_back(std::move(build));
}

}  // namespace

build_check::build_check(const cluster_config& config, const up_client& up,
                         const std::string& config_path, const std::vector<node_row>& rows,
                         const std::vector<rolling_task>& tasks, const scan_options& scans,
                         std::string program)
    : config_(config), up_(up), scans_(scans), program_(std::move(program)) {
  check_standbys();
  if (!refusal_.empty()) return;
  detail::catalog_report store = read_store(config_path, rows);
  plan_.stored = std::move(store.stored);
  if (!store.failure.empty()) unchecked_[store.failure] = "the store";
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const node_row& row = rows[i];
    const node_config& node = config.nodes[i];
    if (row.absent) continue;
    const auto entry = up.running_entry(row.name);
    auto report =
        entry && row.trouble.empty() ? catalog_of(config, *entry, false) : error{errc::not_found};
    if (report) add_distinct(plan_.running, previous_[row.name] = report->build);
    else if (row.trouble.empty())
      note_unchecked("the build that runs on ", row.name, report.error());
    const auto starts = [&row](const rolling_task& t) {
      return t.node == row.name && t.action != node_action::leave_down;
    };
    if (std::ranges::any_of(tasks, starts)) add_program(context_for(node, config_path), node, row);
    else if (report) add_distinct(plan_.staying, std::move(report->build));
    else plan_.knows_all_nodes = false;
  }
  for (const queue_config& queue : config.queues) plan_.on_brokers.insert(queue.name);
  // A service without a store can be checked against any one of its nodes.
  const bool needs_store =
      plan_.next.empty() || !any_answers(rows) ||
      std::ranges::any_of(plan_.next, [](const auto& x) { return fingerprint_of(x) != 0; });
  if (store.failure.empty()) look_for_dropped_events(rows);
  else if (needs_store) has_failed_ = true;
  found_ = check_deployment(plan_);
  hosts_ = check_hosts(plan_hosts(rows, tasks));
}

host_plan build_check::plan_hosts(const std::vector<node_row>& rows,
                                  const std::vector<rolling_task>& tasks) const {
  host_plan plan{.tasks = tasks, .knows_order = program_.empty()};
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const node_row& row = rows[i];
    planned_host node{row.name, config_.nodes[i].roles};
    node.is_stopped = row.absent || std::ranges::any_of(tasks, [&row](const rolling_task& task) {
                        return task.node == row.name && task.action == node_action::leave_down;
                      });
    if (const auto entry = up_.running_entry(row.name); entry && row.trouble.empty())
      if (auto groups = groups_of(config_, *entry)) node.running = std::move(groups->report);
    if (next_groups_.contains(row.name)) node.next = next_groups_.at(row.name);
    plan.nodes.push_back(std::move(node));
  }
  return plan;
}

void build_check::accept_host_changes() {
  hosts_.warnings.merge(hosts_.refusals);
  hosts_.refusals.clear();
}

up_context build_check::context_for(const node_config& node, const std::string& config_path) const {
  return up_.manages(node) ? up_.context() : current_context(config_path, {});
}

detail::catalog_report build_check::read_store(const std::string& config_path,
                                               const std::vector<node_row>& rows) {
  if (any_answers(rows) || !config_.store.url.empty())
    return read_stored_schemas(config_, up_, rows, scans_);
  cluster_config actual = config_;
  // A single node can choose another file than the cluster file names, for example with --data.
  if (config_.nodes.size() == 1) {
    const node_config& node = config_.nodes.front();
    const auto build = describe(context_for(node, config_path), node);
    if (build && !build->store_file.empty()) actual.store.file = build->store_file;
    if (!build && build.error().code() != errc::not_found)
      failed_programs_.emplace(node.program, build.error());
  }
  std::error_code denied;
  has_store_file_ = std::filesystem::exists(store_file(actual, config_path), denied) || denied;
  return read_stored_schemas(actual, up_, rows, scans_);
}

void build_check::look_for_dropped_events(const std::vector<node_row>& rows) {
  const auto is_dropped = [this](const detail::catalog_entry& entry) {
    return std::ranges::any_of(plan_.next,
                               [&](const auto& x) { return is_dropped_event(entry, x); });
  };
  // Without a running node, the entries come from a snapshot already.
  if (std::ranges::none_of(plan_.stored.entries, is_dropped) || !any_answers(rows)) return;
  const auto user =
      std::ranges::find_if(rows, [](const node_row& x) { return !x.store_location.empty(); });
  const auto scanned =
      scan_store(config_, user == rows.end() ? "" : user->store_location,
                 "the new build drops an event that may still be stored", *scans_.progress);
  if (!scanned) unchecked_[sentence(scanned.error())] = "whether any dropped events are left";
  if (!scanned || !scanned->is_complete) return;
  std::erase_if(plan_.stored.entries, is_dropped);
  std::ranges::copy_if(scanned->entries, std::back_inserter(plan_.stored.entries), is_dropped);
}

result<detail::build_description> build_check::describe(const up_context& context,
                                                        node_config node) {
  if (!program_.empty()) {
    node.program = program_;
    if (std::error_code ignored; !std::filesystem::exists(node.directory, ignored))
      node.directory.clear();
  } else if (!is_here(node)) {
    return error{
        errc::not_found,
        "it runs on another machine; run `coppice restart --check` there, or here with --program"};
  }
  return describe_program(context, node, settings_);
}

/// The running nodes may not require a standby, so their health says nothing about it.
void build_check::check_standbys() {
  const store_config& store = config_.store;
  if (store.url.empty() || store.replicas > 1 || store.require_standby == false) return;
  auto servers = local_store_servers(config_);
  for (const std::string& url : store.shards.empty() ? std::vector{store.url} : store.shards) {
    const auto engine = store_engine(url);
    if (!engine || !(*engine)->shards->check_standby) continue;
    if (servers) servers->url = url;
    const auto checked = servers ? (*engine)->shards->check_standby(*servers) : servers.error();
    if (checked) continue;
    if (!servers || checked.error().code() != errc::invalid)
      note_unchecked("the standby of ", detail::redacted(url), checked.error());
    else
      refusal_ = "a restarted node could not use " + detail::redacted(url) + ": " +
                 sentence(checked.error()) +
                 "\nTo accept that a failover loses acknowledged commits, set `require_standby = "
                 "false` in [store] instead.";
  }
}

void build_check::note_unchecked(const char* what, const std::string& node, const error& why) {
  std::string& names = unchecked_[sentence(why)];
  names += (names.empty() ? what : ", ") + node;
}

void build_check::add_program(const up_context& context, const node_config& node,
                              const node_row& row) {
  // A program that hangs would take its whole timeout again for each node.
  auto build = failed_programs_.contains(node.program) ? failed_programs_.at(node.program)
                                                       : describe(context, node);
  if (!build && build.error().code() != errc::not_found && build.error().code() != errc::invalid)
    failed_programs_.emplace(node.program, build.error());
  if (!build && build.error().code() == errc::denied) refusal_ = sentence(build.error());
  if (!build) {
    note_unchecked("the program of ", node.name, build.error());
    has_failed_ = has_failed_ || build.error().code() != errc::not_found;
    plan_.knows_all_nodes = false;
    return;
  }
  // A service manager may give the node another directory, so only `up` is certain.
  std::error_code differs;
  if (up_.manages(node) && row.store_state == "available" && !build->store_file.empty() &&
      !std::filesystem::equivalent(build->store_file, row.store_location, differs))
    refusal_ = node.name + " would open " + build->store_file +
               ", which is not the store that it uses now (" + row.store_location +
               "): name that with an absolute `file` in [store]";
  if (auto groups = std::exchange(build->groups, {})) next_groups_[node.name] = std::move(*groups);
  add_distinct(plan_.next, std::move(*build));
}

void build_check::print(const terminal& to, bool is_verbose) const {
  const auto list = [](std::ostream& out, const char* label, const std::set<std::string>& all) {
    for (const std::string& text : all) out << label << text << '\n';
  };
  for (const auto& [why, what] : unchecked_)
    to.out << "not checked: " << what << ": " << why << '\n';
  list(to.err, "", settings_.errors);
  list(to.out, "warning: ", settings_.warnings);
  list(to.err, "", hosts_.refusals);
  list(to.out, "warning: ", hosts_.warnings);
  list(to.err, "the new build cannot read ", found_.unreadable);
  list(to.err, "neither build can read ", found_.unreadable_already);
  if (!would_harm()) list(to.out, "warning: ", found_.warnings);
  list(to.out, "warning: no node would serve ", found_.unserved);
  if (is_verbose || !would_harm())
    list(to.out, "warning: no rollback once the new build has written ", found_.prevents_rollback);
  if (is_verbose && !plan_.next.empty()) {
    list(to.out, "not checked: ", found_.unchecked);
    if (!plan_.on_brokers.empty())
      to.out << "not checked: what other programs have left on brokers\n";
    if (found_.prevents_rollback.empty() && !would_harm() && !has_failed_ && unchecked_.empty())
      to.out << "The new build can be rolled back.\n";
    list(to.out, "note: ", found_.old_versions);
    const char* const verdict = unchecked_.empty()
                                    ? "The new build can read all stored data.\n"
                                    : "The programs that were checked can read all stored data.\n";
    to.out << (has_passed() ? verdict : "The check has failed.\n");
  }
  if (is_verbose && plan_.next.empty()) to.out << "The check has failed: no program was checked.\n";
  to.out.flush();
}

std::set<std::string> build_check::unreadable_groups() const {
  std::set<std::string> ids;
  for (const detail::catalog_entry& entry : plan_.stored.entries)
    for (const detail::build_description& build : plan_.next)
      if (!why_unreadable(entry, build, plan_.stored).empty()) ids.insert(entry.id);
  return ids;
}

std::set<std::string> build_check::in_memory_groups(const std::string& node) const {
  std::set<std::string> paths;
  if (previous_.contains(node))
    for (const auto& [path, type] : previous_.at(node).in_memory) paths.insert(path);
  return paths;
}

std::set<std::string> build_check::rollback_obstacles(const std::vector<std::string>& nodes) const {
  const bool is_foreseen =
      plan_.knows_all_nodes && !has_failed_ && found_.prevents_rollback.empty();
  if (is_foreseen) return {};
  const detail::catalog_report now = read_stored_schemas(config_, up_, up_.survey().rows, scans_);
  if (!now.failure.empty()) return found_.prevents_rollback;
  std::set<std::string> all = found_.cannot_move_back;
  for (const std::string& node : nodes) {
    if (previous_.contains(node)) {
      all.merge(newly_unreadable(plan_.stored, now.stored, previous_.at(node)));
      continue;
    }
    // The node has not described its build, which is presumably that of a peer.
    for (const detail::build_description& build : plan_.running)
      all.merge(newly_unreadable(plan_.stored, now.stored, build));
  }
  return all;
}

}  // namespace coppice::command
