// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/peer_problems_private.hpp>

#include <coppice/actors/detail/clipped.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

std::vector<shared_problem> within_limits(std::vector<shared_problem> all) {
  // A shortened path would name another actor.
  std::erase_if(all, [](const shared_problem& p) {
    return !p.path.starts_with('/') || p.path.size() > peer_problems::max_path_bytes;
  });
  all.resize(std::min(all.size(), peer_problems::max_count));
  for (shared_problem& p : all) p.what = clipped(p.what, peer_problems::max_text_bytes);
  return all;
}

peer_problems::peer_problems(health_board& board, std::string node)
    : board_(board), node_(std::move(node)) {}

void peer_problems::replace(std::vector<shared_problem> reported, tick now) {
  reported = within_limits(std::move(reported));
  for (const shared_problem& p : reported) {
    health_signal::description about{p.path, p.what + " on node " + node_};
    signals_.try_emplace(p, board_, std::move(about)).first->second.raise();
  }
  std::erase_if(signals_, [&reported](const auto& raised) {
    return std::find(reported.begin(), reported.end(), raised.first) == reported.end();
  });
  expires_at_ = now + time_to_live;
}

void peer_problems::expire(tick now) {
  if (now >= expires_at_) clear();
}

}  // namespace coppice::detail
