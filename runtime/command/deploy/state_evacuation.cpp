// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/state_evacuation_private.hpp>

#include <chrono>
#include <cstddef>
#include <thread>

namespace coppice::command {

namespace {

/// The actors of these groups that the node has, and that another node could take.
std::size_t actors_to_move(const node_groups& node, const std::set<std::string>& paths) {
  std::size_t count = 0;
  for (const http::group_row& group : node.report.groups)
    if (paths.contains(group.path) && !group.places.empty()) count += group.copies + group.staying;
  return count;
}

std::string why_unknown(const error& failure) {
  return "its in-memory actors could not be listed: " + sentence(failure);
}

}  // namespace

state_evacuation::~state_evacuation() {
  if (has_drained_)
    post(config_, node_, "/api/undrain", "node", node_.name, "receives requests again", to_);
}

std::string state_evacuation::run(const std::set<std::string>& paths) {
  using clock = std::chrono::steady_clock;
  if (paths.empty()) return {};
  result<node_groups> latest = groups_of(config_, node_);
  if (!latest) return why_unknown(latest.error());
  std::size_t fewest = actors_to_move(*latest, paths);
  if (fewest == 0) return {};
  if (!latest->report.draining) {
    has_drained_ = true;  // a request without an answer may have taken effect
    if (post(config_, node_, "/api/drain", "node", node_.name,
             "is being drained, to move its in-memory state", to_, true) != 0)
      return "it could not be drained";
  }
  for (auto progress_at = clock::now();
       fewest > 0 && clock::now() - progress_at < config_.cluster.stop_deadline / 2;) {
    std::this_thread::sleep_for(std::chrono::milliseconds{50});
    if (const auto row = row_of(config_, node_); row && !row->stranded_state.empty())
      return row->stranded_state;
    latest = groups_of(config_, node_);
    if (!latest) continue;
    if (const std::size_t left = actors_to_move(*latest, paths); left < fewest) {
      fewest = left;
      progress_at = clock::now();
    }
  }
  return latest ? std::string{} : why_unknown(latest.error());
}

}  // namespace coppice::command
