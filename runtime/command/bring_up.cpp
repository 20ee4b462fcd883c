// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/base/pinned_path_private.hpp>
#include <coppice/runtime/command/bring_up.hpp>
#include <coppice/runtime/command/pids.hpp>
#include <coppice/runtime/command/replicas/replicas.hpp>
#include <coppice/runtime/command/store/store.hpp>
#include <coppice/runtime/command/up_config.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>
#include <coppice/runtime/node/generated_token_private.hpp>
#include <coppice/runtime/node/storage/node_store_private.hpp>

#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <optional>
#include <ostream>
#include <system_error>

namespace coppice::command {

namespace {

/// From the working folder; a name without a slash is looked for in PATH and stays.
std::string absolute(const std::string& path) {
  return std::filesystem::absolute(path).lexically_normal().string();
}

/// Members whose data lies below the cluster file's directory must find it there at each start.
/// Others follow a moved link, because the directory of an old release may be deleted.
std::string path_for_members(const cluster_config& config, const std::string& config_path) {
  const std::string pinned = pinned_path(config_path);
  const bool holds_data =
      (resolve_links(config.store.directory) + '/').starts_with(directory_of(pinned) + '/');
  return holds_data ? pinned : absolute(config_path);
}

/// Nodes die with their `up`, but for programs that have rights of their own: those outlive one
/// that is killed, and keep the addresses that the next ones need.
result<void> stop_leftovers(const pid_file& pids, std::chrono::milliseconds deadline,
                            const terminal& to) {
  const auto left = pids.read();
  for (const auto& [name, process] : left) {
    to.err << name << ": process " << process.number
           << " is left over from an `up` that was killed; stopping it first\n";
    if (const auto sent = send_signal(process, SIGTERM);
        !sent && sent.error().code() != errc::not_found)
      return sent.error();
  }
  const auto until = detail::time_after(deadline);
  for (const auto& [name, process] : left) {
    const auto rest =
        std::chrono::ceil<std::chrono::milliseconds>(until - std::chrono::steady_clock::now());
    if (has_ended(process, std::max(rest, std::chrono::milliseconds{0}))) continue;
    to.err << name << ": not stopped in time; killed\n";
    if (const auto sent = send_signal(process, SIGKILL);
        !sent && sent.error().code() != errc::not_found)
      return sent.error();
    if (!has_ended(process, launch_options{}.kill_deadline))
      return error{errc::failed,
                   "process " + std::to_string(process.number) + " is still running after SIGKILL"};
  }
  return {};
}

/// A browser sends no fragment to the server. The node reports it if there can be no token.
std::string sign_in_fragment(const cluster_config& config, const std::string& config_path,
                             const node_config& node) {
  if (!detail::generates_token(node)) return {};
  const auto token = detail::own_token(
      detail::token_file_path(store_file(config, config_path), config.cluster.name));
  return token ? "#token=" + *token : "";
}

}  // namespace

result<std::vector<up_process>> processes_of(const std::vector<node_config>& nodes,
                                             const up_request& request) {
  std::vector<up_process> all;
  for (const node_config& node : nodes) {
    // `--node a,a` must not start two processes for one node.
    if (std::any_of(all.begin(), all.end(),
                    [&](const up_process& p) { return p.name == node.name; }))
      continue;
    if (node.program.empty())
      return error{errc::invalid, "node '" + node.name +
                                      "' has no program: give it a line program = \"./...\", or "
                                      "choose others with --node"};
    const bool searched = node.program.find('/') == std::string::npos;
    up_process p{.name = node.name,
                 .program = searched ? node.program : absolute(node.program),
                 .arguments = node.arguments,
                 .folder = node.directory.empty() ? "" : absolute(node.directory)};
    for (const std::string& text :
         {std::string{"--config"}, absolute(request.config_path), std::string{"--node"}, node.name})
      p.arguments.push_back(text);
    all.push_back(std::move(p));
  }
  return all;
}

int become(const cluster_config& config, const up_request& request, const terminal& to) {
  const auto wrong = [&](const error& e, int code) {
    to.err << sentence(e) << std::endl;
    return code;
  };
  const auto nodes = chosen(config, request.nodes);
  if (!nodes) return wrong(nodes.error(), exit_usage);
  auto processes = processes_of(*nodes, request);
  if (!processes) return wrong(processes.error(), exit_usage);
  up_process& p = processes->front();
  std::vector<char*> arguments{p.program.data()};
  for (std::string& a : p.arguments) arguments.push_back(a.data());
  arguments.push_back(nullptr);
  to.out.flush();
  if (p.folder.empty() || ::chdir(p.folder.c_str()) == 0)
    ::execvp(p.program.c_str(), arguments.data());
  return wrong(error{errc::failed,
                     p.program + " cannot be started: " + std::generic_category().message(errno)},
               exit_failed);
}

launch_options launch_options_of(const cluster_config& config, const up_request& request) {
  if (request.stop_deadline.count() > 0) return {.stop_deadline = request.stop_deadline};
  return {.stop_deadline = time_until_kill(config.cluster.stop_deadline), .follows_file = true};
}

int bring_up(const cluster_config& config, const up_request& request, const terminal& to) {
  const auto wrong = [&](const error& e) {
    to.err << sentence(e) << '\n';
    return exit_usage;
  };
  auto nodes = chosen(config, request.nodes);
  if (!nodes) return wrong(nodes.error());
  if (request.nodes.empty()) {
    std::erase_if(*nodes, [&](const node_config& node) {
      if (node.is_optional()) return true;  // `coppice scale` starts it
      const bool elsewhere = !is_here(node);
      if (elsewhere)
        to.err << node.name << ": " << node.address << " is not on this machine: left out\n";
      return elsewhere;
    });
    if (nodes->empty())
      return wrong(error{errc::invalid,
                         "no node of this cluster is on this machine; --node NAME "
                         "starts one anyway"});
  }
  auto processes = processes_of(*nodes, request);
  if (!processes) return wrong(processes.error());

  const launch_options options = launch_options_of(config, request);
  std::optional<pid_file> pids;
  if (const auto folder = runtime_folder()) {
    pids.emplace(*folder, config.cluster.name, request.config_path);
    if (const auto taken = pids->take(); !taken) {
      to.err << config.cluster.name << ": " << sentence(taken.error()) << '\n';
      return exit_failed;
    }
    if (const auto stopped = stop_leftovers(*pids, options.stop_deadline, to); !stopped) {
      to.err << config.cluster.name << ": " << sentence(stopped.error()) << '\n';
      return exit_failed;
    }
  } else {
    to.err << sentence(folder.error()) << ": `coppice kill` will not find the processes\n";
  }
  const auto members = member_processes(config, path_for_members(config, request.config_path));
  if (!members) return wrong(members.error());
  processes->insert(processes->begin(), members->begin(), members->end());
  if (auto store = store_process(config, request.config_path))
    processes->push_back(std::move(*store));
  for (const node_config& node : *nodes)
    if (const std::string url = dashboard_url(node); !url.empty())
      to.out << node.name << ": dashboard at " << url
             << sign_in_fragment(config, request.config_path, node) << '\n';
  to.out << std::flush;
  up_config file{current_context(request.config_path, request.nodes), config};
  return run_processes(*processes, options, pids ? &*pids : nullptr, &file);
}

}  // namespace coppice::command
