// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/state_evacuation_private.hpp>

#include <coppice/supervision/groups/key_problems_private.hpp>

#include <algorithm>
#include <chrono>
#include <sstream>
#include <thread>

namespace coppice::command {

std::string evacuate_states(const cluster_config& config, const node_config& node,
                            const std::set<std::string>& paths) {
  const auto has_states = [&paths](const result<node_groups>& now) {
    return now && std::ranges::any_of(now->report.groups, [&paths](const http::group_row& g) {
             return paths.contains(g.path) && !g.places.empty() && g.copies + g.staying > 0;
           });
  };
  if (paths.empty()) return {};
  const result<node_groups> before = groups_of(config, node);
  std::ostringstream unseen;
  const terminal silent{unseen, unseen};
  if (!has_states(before) ||
      post(config, node, "/api/drain", "node", node.name, {}, silent, true) != 0)
    return {};
  const auto until = std::chrono::steady_clock::now() + config.cluster.stop_deadline / 2;
  while (has_states(groups_of(config, node)) && std::chrono::steady_clock::now() < until) {
    std::this_thread::sleep_for(std::chrono::milliseconds{50});
    const node_row row = row_of(config, node).value_or(node_row{});
    for (const std::string& line : row.warnings) {
      if (!line.contains(detail::stranded_state_text)) continue;
      if (!before->report.draining)
        post(config, node, "/api/undrain", "node", node.name, {}, silent);
      return line;
    }
  }
  return {};
}

}  // namespace coppice::command
