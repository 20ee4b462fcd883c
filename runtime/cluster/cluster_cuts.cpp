// SPDX-License-Identifier: BSD-3-Clause
// Fault injection: a network partition in one direction, made by the receiving node.
#include <coppice/runtime/cluster/cluster_peer_private.hpp>

namespace coppice {

bool cluster_shell::cut_from(std::string_view node, std::chrono::milliseconds time) {
  peer* const p = find(node);
  if (p) p->cut_until = now() + time;
  return p != nullptr;
}

std::vector<std::string> cluster_shell::cut_peers() const {
  std::vector<std::string> names;
  const time_point at = now();
  for (const auto& p : peers_)
    if (at < p->cut_until.load()) names.push_back(p->entry.name);
  return names;
}

bool cluster_shell::discards(connection& c, peer* from, time_point at) {
  if (c.relay) from = c.relay;
  if (from && at < from->cut_until.load(std::memory_order_relaxed)) {
    c.cut_from = from;
    has_cut_links_ = true;
  }
  return c.cut_from != nullptr;
}

/// The session retransmits the discarded data over the next link.
void cluster_shell::close_links_of_ended_cuts(time_point at) {
  std::vector<wire::link_ptr> ended;
  has_cut_links_ = false;
  for (const auto& [id, c] : connections_) {
    if (!c->cut_from) continue;
    if (at < c->cut_from->cut_until.load()) has_cut_links_ = true;
    else ended.push_back(c->link);
  }
  for (const wire::link_ptr& link : ended) link->close("an injected cut has ended");
}

}  // namespace coppice
