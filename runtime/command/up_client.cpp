// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/bring_up.hpp>
#include <coppice/runtime/command/up_client.hpp>
#include <coppice/runtime/command/up_config.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>

#include <algorithm>
#include <filesystem>
#include <future>
#include <map>
#include <utility>

#include <boost/json.hpp>

namespace coppice::command {

namespace {

struct surveyed_node {
  node_row row;
  running_settings settings{};
};

surveyed_node survey_node(const cluster_config& file, const node_config& node) {
  const auto no_answer = [&node](std::string why) {
    return surveyed_node{{.name = node.name, .trouble = std::move(why)}};
  };
  const auto text = answer_of(file, node, "/api/members");
  if (!text && is_other_cluster(text.error()))
    return {{.name = node.name, .trouble = sentence(text.error()), .is_foreign = true}};
  if (!text) return no_answer(sentence(text.error()));
  auto row = read_members(*text);
  if (!row) return no_answer(sentence(row.error()));
  if (row->name != node.name) return no_answer(node.http + " is the node '" + row->name + "'");
  running_settings settings{.nodes = row->opinions.size()};
  try {
    const boost::json::value body = boost::json::parse(*text);
    settings.cluster = std::string{body.at("cluster").as_string()};
    for (const auto& member : body.at("members").as_array())
      if (member.at("name").as_string() == node.name)
        settings.address = std::string{member.at("address").as_string()};
  } catch (const std::exception& e) {
    return no_answer(std::string{"malformed answer: "} + e.what());
  }
  return {std::move(*row), std::move(settings)};
}

/// Whether an optional node is worth asking: a peer expects it, or no peer can tell.
bool may_run(const std::vector<node_row>& rows, const std::string& name) {
  bool any_answers = false;
  for (const node_row& row : rows) {
    any_answers = any_answers || row.trouble.empty();
    for (const auto& [member, opinion] : row.opinions)
      if (member == name && opinion != "absent") return true;
  }
  return !any_answers;
}

/// `up` chooses the file for its store process only once.
result<void> check_store_is_served(const cluster_config& running, const cluster_config& file,
                                   const std::string& config_path) {
  if (file.nodes.size() < 2 || !file.store.url.empty()) return {};
  const std::string wanted = store_file(file, config_path);
  std::error_code ignored;
  if ((running.store.url.empty() && store_file(running, config_path) == wanted) ||
      std::filesystem::exists(store::socket_of(wanted), ignored))
    return {};
  return error{errc::failed, "the running `coppice up` does not serve the store file " + wanted +
                                 ": stop `coppice up` and start it again"};
}

}  // namespace

up_client::up_client(const cluster_config& file, const std::string& config_path) : file_(file) {
  if (const auto folder = runtime_folder()) pids_.emplace(*folder, file.cluster.name, config_path);
  state_.context = current_context(config_path, {});
  refresh();
}

void up_client::refresh() {
  state_.nodes.clear();
  state_.store.reset();
  running_ = has_state_ = false;
  if (!pids_) return;
  // A killed `up` leaves its state behind.
  if (auto state = read_up_state(pids_->state());
      state && identify(state->up.number) == state->up) {
    state_ = std::move(*state);
    running_ = has_state_ = true;
    return;
  }
  running_ = pids_->is_taken();
}

result<void> up_client::check_protocol() const {
  if (!running_ || (has_state_ && state_.protocol == detail::protocol_version)) return {};
  return error{
      errc::failed,
      (has_state_ ? detail::protocol_difference("the running `coppice up`", state_.protocol,
                                                "this command")
                  : "the running `coppice up` is still starting, or speaks another protocol") +
          "; to change the release, stop `coppice up` with all its nodes, and start it again"};
}

process_state up_client::process_of(const std::string& node) const {
  const auto found = state_.nodes.find(node);
  return found == state_.nodes.end() ? process_state{} : found->second;
}

std::optional<process_id> up_client::process_id_of(const std::string& node) const {
  if (!pids_) return std::nullopt;
  const auto running = pids_->read();
  const auto found = running.find(node);
  return found == running.end() ? std::nullopt : std::optional{found->second};
}

bool up_client::manages(const node_config& node) const {
  return process_of(node.name).kept || (running_ && selects(state_.context, node));
}

result<void> up_client::check_start(const node_config& node) const {
  if (!selects(state_.context, node))
    return error{errc::failed, "the new address of " + node.name +
                                   " is not on this machine: run `coppice stop " + node.name +
                                   "`, and start the node on its new machine"};
  // Nodes that do not answer count too: `up` applies the same rule to every start.
  for (const auto& entry : state_.nodes) {
    const auto config = running_config(entry.first);
    if (!config) continue;
    if (auto checked = check_compatible(settings_of(*config), file_); !checked) return checked;
    if (auto checked = check_store_is_served(*config, file_, state_.context.config_path); !checked)
      return checked;
    break;
  }
  if (const auto process = checked_process(state_.context, node); !process) return process.error();
  return {};
}

bool up_client::is_current(const node_config& node) const {
  const std::string& path = state_.context.config_path;
  const auto now = read_config(path);  // with relative paths resolved as `up` resolves them
  return now && running_config(node.name) == *now;
}

std::optional<cluster_config> up_client::running_config(const std::string& node) const {
  const process_state process = process_of(node);
  if (!process.kept) return std::nullopt;
  auto config = parse_in(state_.context, process.config_text);
  return config ? std::optional{std::move(*config)} : std::nullopt;
}

std::chrono::milliseconds up_client::restart_deadline() const {
  auto longest = std::max(file_.cluster.stop_deadline, cluster_identity{}.stop_deadline);
  for (const auto& [name, process] : state_.nodes)
    if (const auto config = running_config(name))
      longest = std::max(longest, config->cluster.stop_deadline);
  return rolling_options{}.deadline - launch_options{}.stop_deadline + time_until_kill(longest);
}

result<node_config> up_client::running_entry(const std::string& node) const {
  const auto config = running_config(node);
  return node_named(config ? *config : file_, node);
}

cluster_survey up_client::survey() const {
  const std::vector<node_config>& nodes = file_.nodes;
  cluster_survey all;
  all.settings.resize(nodes.size());
  for (const node_config& node : nodes)
    all.rows.push_back({.name = node.name, .trouble = "is not running"});
  const auto ask = [&](const auto& is_wanted) {
    std::map<std::size_t, std::future<surveyed_node>> answers;
    for (std::size_t i = 0; i < nodes.size(); ++i)
      if (is_wanted(nodes[i]))
        answers[i] = std::async(std::launch::async, [this, &node = nodes[i]] {
          const auto entry = running_entry(node.name);
          return survey_node(file_, entry ? *entry : node);
        });
    for (auto& [i, answer] : answers) {
      surveyed_node node = answer.get();
      all.rows[i] = std::move(node.row);
      all.settings[i] = std::move(node.settings);
    }
  };
  const auto must_run = [this](const node_config& node) {
    return !node.is_optional() || process_of(node.name).kept;
  };
  ask(must_run);
  ask([&](const node_config& node) { return !must_run(node) && may_run(all.rows, node.name); });
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    node_row& row = all.rows[i];
    row.optional = nodes[i].is_optional();
    row.absent = !must_run(nodes[i]) && !row.trouble.empty() && !row.is_foreign &&
                 !is_seen_as(all.rows, row.name, "up") &&
                 !is_seen_as(all.rows, row.name, "suspect");
    // A server that systemd runs needs no `program` either.
    const bool is_known_client =
        is_client(nodes[i]) && (nodes[i].http.empty() || (running_ && is_here(nodes[i])));
    row.has_no_launcher = !must_run(nodes[i]) && (is_known_client || manages(nodes[i]));
    // A raised `min` can require a node that was scaled in.
    const bool is_new = !state_.nodes.contains(row.name) ||
                        (!process_of(row.name).kept && is_seen_as(all.rows, row.name, "absent"));
    if (!row.optional && is_new && manages(nodes[i])) all.unstarted.insert(row.name);
  }
  for (const auto& [name, process] : state_.nodes)
    if (process.kept) all.kept.insert(name);
  return all;
}

cluster_config without_absent_nodes(const cluster_config& file, const std::string& config_path) {
  const auto is_optional = [](const node_config& node) { return node.is_optional(); };
  if (std::none_of(file.nodes.begin(), file.nodes.end(), is_optional)) return file;
  const std::vector<node_row> rows = up_client{file, config_path}.survey().rows;
  cluster_config present = file;
  present.nodes.clear();
  for (std::size_t i = 0; i < rows.size(); ++i) {
    const node_config& node = file.nodes[i];
    const bool is_hidden = rows[i].absent || (is_client(node) && node.http.empty());
    if (!is_hidden || is_seen_as(rows, node.name, "unreachable")) present.nodes.push_back(node);
  }
  return present;
}

}  // namespace coppice::command
