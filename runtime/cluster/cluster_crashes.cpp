// SPDX-License-Identifier: BSD-3-Clause
// Exchanges crash reports with the peers. They travel as gossip, because a process that has crashed
// runs no actors.
#include <coppice/runtime/cluster/cluster_peer_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice {

void cluster_shell::open_crash_registry() {
  detail::core_of(home_).screen = crashes_ = std::make_shared<detail::crash_registry>(
      home_, detail::crash_registry::identity{
                 .node = options_.node,
                 .process = static_cast<std::uint32_t>(incarnation_.high >> 32),
                 .build = options_.build,
                 .position = static_cast<std::size_t>(own_ - options_.nodes.data()),
                 .peers = peers_.size()});
}

void cluster_shell::share_crashes() {
  for (const auto& p : peers_) share_crashes(*p);
}

void cluster_shell::share_crashes(peer& p) {
  if (!p.session->link()) return;
  if (auto news = crashes_->gossip_for(p.index)) send_gossip(p, {.crashes = std::move(news)});
}

void cluster_shell::on_crash_gossip(peer& p, detail::crash_gossip news) {
  if (auto reply = crashes_->on_gossip(p.index, std::move(news)))
    send_gossip(p, {.crashes = std::move(reply)});
  share_crashes();
}

bool cluster_shell::is_own_death_known() {
  return std::all_of(peers_.begin(), peers_.end(), [this](const auto& p) {
    return !p->session->link() || crashes_->knows_own_death(p->index);
  });
}

}  // namespace coppice
