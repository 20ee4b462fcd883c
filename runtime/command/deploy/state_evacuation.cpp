// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/state_evacuation_private.hpp>

#include <coppice/supervision/groups/key_problems_private.hpp>

#include <algorithm>
#include <chrono>
#include <thread>

namespace coppice::command {

state_evacuation::~state_evacuation() {
  if (has_drained_)
    post(config_, node_, "/api/undrain", "node", node_.name, "receives requests again", to_);
}

std::string state_evacuation::run(const std::set<std::string>& paths) {
  const auto has_states = [&paths](const result<node_groups>& now) {
    return now && std::ranges::any_of(now->report.groups, [&paths](const http::group_row& g) {
             return paths.contains(g.path) && !g.places.empty() && g.copies + g.staying > 0;
           });
  };
  if (paths.empty()) return {};
  const result<node_groups> before = groups_of(config_, node_);
  if (!has_states(before)) return {};
  has_drained_ =
      !before->report.draining && post(config_, node_, "/api/drain", "node", node_.name,
                                       "is drained, to move its in-memory state", to_, true) == 0;
  const auto until = std::chrono::steady_clock::now() + config_.cluster.stop_deadline / 2;
  while (has_states(groups_of(config_, node_)) && std::chrono::steady_clock::now() < until) {
    std::this_thread::sleep_for(std::chrono::milliseconds{50});
    const node_row row = row_of(config_, node_).value_or(node_row{});
    for (const std::string& line : row.warnings)
      if (line.contains(detail::stranded_state_text)) return line;
  }
  return {};
}

}  // namespace coppice::command
