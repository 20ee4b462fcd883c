// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/steer.hpp>
#include <coppice/runtime/command/steer_private.hpp>
#include <coppice/runtime/command/up_client.hpp>

#include <algorithm>
#include <chrono>
#include <ostream>
#include <sstream>
#include <thread>

/// `coppice scale`.
namespace coppice::command {

namespace {

result<void> check_count(const cluster_config& config, const std::vector<node_config>& nodes,
                         const std::string& range, std::uint32_t count) {
  if (nodes.empty()) {
    std::string known;
    for (const node_config& node : config.nodes)
      if (!node.range.empty() && node.index == 0) known += (known.empty() ? "" : ", ") + node.range;
    return error{errc::invalid,
                 "the cluster has no range '" + range + "'; " +
                     (known.empty() ? "give a [[node]] entry a `count`" : "it has " + known)};
  }
  const node_count& limits = nodes.front().count;
  if (count >= limits.min && count <= limits.max) return {};
  return error{errc::invalid, "the range " + range + " has " + std::to_string(limits.min) + " to " +
                                  std::to_string(limits.max) + " nodes, not " +
                                  std::to_string(count) +
                                  ": choose another number, or change its `count`"};
}

/// The node drains when it gets SIGTERM. False: it was waiting to be restarted after a crash.
result<bool> stop_and_wait(const node_config& node, up_client& up) {
  if (!up.stop(node.name) && up.process_of(node.name).kept)
    return error{errc::failed, "the request did not reach `coppice up`; is it still running?"};
  const bool was_running = up.process_of(node.name).running;
  const auto limit = up.restart_deadline();
  const auto until = std::chrono::steady_clock::now() + limit;
  for (up.refresh(); up.process_of(node.name).kept; up.refresh()) {
    if (std::chrono::steady_clock::now() > until)
      return error{errc::timeout, "has not stopped within " + duration_text(limit)};
    std::this_thread::sleep_for(std::chrono::milliseconds{20});
  }
  const std::string end = up.process_of(node.name).last_end;
  const bool is_clean = up.process_of(node.name).is_clean_end;
  if (!was_running || !up.is_running() || is_clean) return was_running;
  return error{errc::failed,
               "has not stopped cleanly: " + end + " (see the output of `coppice up`)"};
}

/// Peers see a stopped node as `left` until they have told each other so. A `coppice restart` that
/// follows recognises it as scaled in only once it is `absent`.
void await_absence(const std::vector<std::string>& stopped, const up_client& up) {
  const auto until = std::chrono::steady_clock::now() + std::chrono::seconds{3};
  while (!stopped.empty() && std::chrono::steady_clock::now() < until) {
    const std::vector<node_row> rows = up.survey().rows;
    const auto is_absent = [&rows](const std::string& name) {
      return is_seen_as(rows, name, "absent");
    };
    if (std::ranges::all_of(stopped, is_absent)) return;
    std::this_thread::sleep_for(std::chrono::milliseconds{20});
  }
}

}  // namespace

int scale(const cluster_config& config, const std::string& config_path, const std::string& range,
          std::uint32_t count, bool last_too, const terminal& to) {
  const std::vector<node_config> nodes = nodes_of_range(config, range);
  if (const auto checked = check_count(config, nodes, range, count); !checked) {
    to.err << sentence(checked.error()) << '\n';
    return exit_usage;
  }
  up_client up{config, config_path};
  if (!up.is_running())
    return failed(to, range,
                  "no `coppice up` runs this cluster here. Elsewhere, start and stop the range's "
                  "nodes with the service manager, for example with `kubectl scale`");
  if (const auto checked = up.check_protocol(); !checked)
    return failed(to, range, sentence(checked.error()));
  auto begun = std::chrono::steady_clock::now();
  const auto report = [&](const std::string& node, const char* outcome) {
    const auto took = std::chrono::steady_clock::now() - begun;
    begun += took;
    to.out << node << ": " << outcome << " after "
           << duration_text(std::chrono::duration_cast<std::chrono::milliseconds>(took))
           << std::endl;
  };
  for (std::uint32_t n = 0; n < count; ++n) {
    const process_state process = up.process_of(nodes[n].name);
    if (process.running && !process.stopping) continue;
    std::ostringstream progress;
    if (const int code = start(config, config_path, nodes[n].name, {progress, to.err})) return code;
    report(nodes[n].name, "is ready");
  }
  std::vector<std::string> drained;
  for (std::size_t n = nodes.size(); n-- > count;) {
    const node_config& node = nodes[n];
    if (!up.process_of(node.name).kept) continue;
    if (!last_too) {
      const auto now = await_peer_groups(config, node);
      if (const std::string paths = now ? only_here(now->report, paths_hosted_by(now->report)) : "";
          !paths.empty())
        return failed(to, node.name,
                      "is the last node that serves " + paths + ": confirm with --yes");
    }
    const auto stopped = stop_and_wait(node, up);
    if (!stopped) return failed(to, node.name, sentence(stopped.error()));
    if (*stopped) report(node.name, "has drained and stopped");
    else to.out << node.name << ": had already exited; its peers may report it as lost\n";
    if (*stopped) drained.push_back(node.name);
  }
  await_absence(drained, up);
  for (const node_row& row : up.survey().rows)
    for (std::size_t n = count; n < nodes.size(); ++n)
      if (row.name == nodes[n].name && row.trouble.empty())
        return failed(to, row.name, "is running, but not under this `coppice up`: stop it there");
  to.out << range << ": " << count << (count == 1 ? " node is" : " nodes are") << " running\n";
  return 0;
}

}  // namespace coppice::command
