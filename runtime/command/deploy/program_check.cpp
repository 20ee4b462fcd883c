// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/program_check_private.hpp>

#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/deploy/build_check_private.hpp>
#include <coppice/runtime/command/store/store_check.hpp>
#include <coppice/runtime/command/up_config.hpp>

#include <algorithm>
#include <future>
#include <ostream>
#include <vector>

namespace coppice::command {

namespace {

/// The nodes that would get the program.
result<std::vector<rolling_task>> tasks_for_program(const cluster_config& config,
                                                    const restart_request& request) {
  auto nodes = chosen(config, request.names);
  if (!nodes) return nodes.error();
  if (request.names.empty() && !std::ranges::all_of(*nodes, is_client))
    std::erase_if(*nodes, is_client);
  std::vector<rolling_task> tasks;
  for (const node_config& node : *nodes) {
    if (request.names.empty() && node.program != nodes->front().program)
      return error{errc::invalid, "--program: " + nodes->front().name + " and " + node.name +
                                      " run different programs; name the nodes that will run " +
                                      request.program};
    tasks.push_back({node_action::restart, node.name});
  }
  // Missing credentials must not look like a cluster that is down.
  for (const node_config& node : config.nodes)
    if (const auto call = reach(config, node, "/"); !call && !node.is_optional())
      return error{errc::invalid, node.name + ": " + sentence(call.error())};
  return tasks;
}

/// Whether any node's address sends an HTTP response, even one that rejects the request.
bool any_responds(const cluster_config& config) {
  std::vector<std::future<bool>> responses;
  responses.reserve(config.nodes.size());
  for (const node_config& node : config.nodes)
    responses.push_back(std::async(std::launch::async, [&config, &node] {
      const auto answer = answer_of(config, node, "/api/members");
      return answer || answer.error().code() == errc::failed;
    }));
  return std::ranges::any_of(responses, [](std::future<bool>& x) { return x.get(); });
}

}  // namespace

int check_program(const cluster_config& config, const std::string& config_path,
                  const restart_request& request, const terminal& to) {
  const std::string program =
      program_file(current_context(config_path, {}), {.name = {}, .program = request.program});
  const auto tasks = program.empty()
                         ? error{errc::invalid, "--program: " + request.program +
                                                    " is not found or not executable; give the "
                                                    "path of the new build on this machine"}
                         : tasks_for_program(config, request);
  if (!tasks) {
    to.err << sentence(tasks.error()) << '\n';
    return exit_usage;
  }
  const up_client up{config, config_path};
  const std::vector<node_row> rows = up.survey().rows;
  if (const auto row = std::ranges::find_if(rows, &node_row::is_foreign); row != rows.end()) {
    to.err << row->name << ": " << row->trouble << '\n';
    return exit_failed;
  }
  auto same = check_protocols(rows);
  if (same) same = check_store(config, config_path, rows);
  if (!same) {
    to.err << sentence(same.error()) << '\n';
    return exit_failed;
  }
  for (const node_row& row : rows)
    if (!row.absent && !row.trouble.empty())
      to.out << "not checked: the build that " << row.name << " runs: " << row.trouble << '\n';
  const bool is_down = !any_answers(rows);
  if (is_down && any_responds(config)) {
    to.err << "The check has failed: nodes are running, but have rejected the request. Check the "
              "HTTP token and the nodes' `http` addresses.\n";
    return exit_failed;
  }
  if (is_down) to.out << "No node answers, so only the store can be checked." << std::endl;
  build_check check{config, up, config_path, rows, *tasks, {&to.err, request.scans_store}, program};
  if (!check.refusal().empty()) {
    to.err << check.refusal() << '\n';
    return exit_failed;
  }
  if (request.accepts_outage) check.accept_host_changes();
  if (is_down && check.lacks_only_store()) {
    check.print(to, false);
    to.out << "Nothing was checked"
           << (request.allows_down
                   ? ", which --allow-down accepts.\n"
                   : ". To accept that while the cluster is down, add --allow-down.\n");
    return request.allows_down ? 0 : exit_failed;
  }
  check.print(to, true);
  return check.has_passed() ? 0 : exit_failed;
}

}  // namespace coppice::command
