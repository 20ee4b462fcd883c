// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/admin/groups.hpp>
#include <coppice/runtime/command/pids.hpp>
#include <coppice/runtime/command/steer.hpp>
#include <coppice/runtime/command/steer_private.hpp>
#include <coppice/runtime/command/up_client.hpp>

#include <signal.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <future>
#include <map>
#include <optional>
#include <ostream>
#include <thread>

#include <boost/json.hpp>

namespace coppice::command {

namespace {

/// The name under which a local `coppice up` runs this cluster file. It differs from `current` if
/// the cluster has been renamed in the file since.
std::string name_under_up(const std::string& folder, const std::string& current,
                          const std::string& config_path) {
  if (pid_file{folder, current, config_path}.is_taken()) return current;
  std::error_code unreadable;
  for (std::filesystem::directory_iterator each{folder, unreadable}, end; each != end;
       each.increment(unreadable)) {
    if (each->path().extension() != ".pids") continue;
    const std::string stem = each->path().stem();
    std::string name = stem.substr(0, stem.rfind('-'));
    if (pid_file{folder, name, config_path}.is_taken()) return name;
  }
  return current;
}

/// Of `coppice up` for this cluster file, if any runs here.
std::optional<pid_file> pids_here(const cluster_config& config, const std::string& config_path) {
  const auto folder = runtime_folder();
  if (!folder) return std::nullopt;
  return std::optional<pid_file>{std::in_place, *folder,
                                 name_under_up(*folder, config.cluster.name, config_path),
                                 config_path};
}

}  // namespace

std::string how_to_start(const error& e) {
  return e.code() == errc::disconnected
             ? "; if it does not run, `coppice up` starts all nodes, `coppice start` one of them"
             : "";
}

int failed(const terminal& to, const std::string& node, const std::string& why) {
  to.err << node << ": " << why << '\n';
  return exit_failed;
}

int post(const cluster_config& config, const node_config& node, const std::string& path,
         const char* key, const std::string& value, const std::string& done, const terminal& to,
         bool is_confirmed) {
  const auto call = reach(config, node, path);
  if (!call) return failed(to, node.name, sentence(call.error()));
  boost::json::object body{{key, value}};
  if (is_confirmed) body["confirm"] = "true";
  const auto got = call->post(boost::json::serialize(body));
  if (!got) return failed(to, node.name, sentence(got.error()) + how_to_start(got.error()));
  if (got->status >= 300) return failed(to, node.name, refusal_in(*got));
  to.out << node.name << ": " << done << std::endl;
  return 0;
}

result<node_groups> groups_of(const cluster_config& config, const node_config& node) {
  const auto text = answer_of(config, node, "/api/groups");
  return text ? read_groups(*text) : result<node_groups>{text.error()};
}

std::vector<node_groups> groups_of(const cluster_config& config,
                                   const std::set<std::string>& names) {
  std::map<std::string, std::future<result<node_groups>>> answers;
  for (const std::string& name : names)
    answers[name] = std::async(std::launch::async, [&config, &name] {
      const auto node = node_named(config, name);
      return node ? groups_of(config, *node) : result<node_groups>{node.error()};
    });
  std::vector<node_groups> reports;
  for (auto& [name, answer] : answers)
    if (auto got = answer.get(); got && got->name == name) reports.push_back(std::move(*got));
  return reports;
}

std::set<std::string> other_hosts(const node_groups& of) {
  std::set<std::string> names;
  for (const http::group_row& group : of.report.groups)
    for (const http::group_row::place& place : group.places) names.insert(place.node);
  return names;
}

result<node_groups> await_peer_groups(const cluster_config& config, const node_config& node,
                                      const std::set<std::string>& leaving) {
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds{5};
  auto now = groups_of(config, node);
  while (now && !now->report.draining &&
         !only_here(now->report, paths_hosted_by(now->report), leaving).empty() &&
         std::chrono::steady_clock::now() < deadline) {
    std::this_thread::sleep_for(std::chrono::milliseconds{100});
    // Callers remove a node that does not answer, so a failed poll keeps the last report.
    if (auto newer = groups_of(config, node)) now = std::move(newer);
  }
  return now;
}

result<node_row> row_of(const cluster_config& config, const node_config& node) {
  const auto text = answer_of(config, node, "/api/members");
  return text ? read_members(*text) : result<node_row>{text.error()};
}

int kill(const cluster_config& config, const std::string& config_path, const std::string& what,
         const terminal& to) {
  const auto wrong = [&to](const std::string& why) {
    to.err << why << '\n';
    return exit_usage;
  };
  auto whom = target_of(what);
  if (!whom) return wrong(sentence(whom.error()));
  if (whom->node.empty()) {
    if (config.nodes.size() != 1)
      return wrong("which node? " + config.nodes.front().name + ':' + whom->path + ", for example");
    whom->node = config.nodes.front().name;
  }
  const auto node = up_client{config, config_path}.running_entry(whom->node);
  if (!node) return wrong(sentence(node.error()));
  if (!whom->path.empty())
    return post(config, *node, "/api/kill", "path", whom->path, whom->path + " has been killed",
                to);
  if (const auto pids = pids_here(config, config_path)) {
    const auto running = pids->read();
    if (const auto found = running.find(whom->node); found != running.end()) {
      // The API writes the audit record. The signal also ends a node that does not answer.
      if (auto call = reach(config, *node, "/api/kill")) {
        call->deadline = std::chrono::milliseconds{500};
        static_cast<void>(call->post(R"({"node":")" + whom->node + "\"}"));
      }
      if (const auto sent = send_signal(found->second, SIGKILL);
          !sent && !has_ended(found->second, std::chrono::seconds{1}))
        return failed(to, whom->node, sentence(sent.error()));
      if (!has_ended(found->second, std::chrono::seconds{30}))
        return failed(to, whom->node, "its process is still running 30 s after SIGKILL");
      to.out << whom->node << ": process " << found->second.number << " has been killed\n";
      return 0;
    }
  }
  return post(config, *node, "/api/kill", "node", whom->node, "has been killed", to);
}

int stop(const cluster_config& config, const std::string& config_path, const std::string& name,
         const terminal& to) {
  // `up` comes first: it may run a node that is no longer in the file.
  if (const auto pids = pids_here(config, config_path)) {
    const bool running = pids->read().contains(name);
    if (pids->stop(name)) {
      to.out << name
             << (running ? ": is stopping\n" : ": does not run, and is not started again\n");
      return 0;
    }
  }
  const auto node = node_named(config, name);
  if (!node) {
    to.err << sentence(node.error()) << '\n';
    return exit_usage;
  }
  return post(config, *node, "/api/stop", "node", name, "is stopping", to);
}

}  // namespace coppice::command
