// SPDX-License-Identifier: BSD-3-Clause
// The shell around `protocol_conflicts`.
#include <coppice/runtime/cluster/cluster_peer_private.hpp>

namespace coppice {

void cluster_shell::on_other_protocol(peer& p) {
  if (p.machine->in_session()) return;  // a second process uses the peer's name
  const bool is_news = !protocols_.has_conflict(p.index);
  protocols_.on_refusal(p.index);
  publish_protocols(p);
  if (is_news) note(p, cluster_options::weight::warning, conflict_with(p));
  // Only now, because the groups stop waiting for a peer that is unreachable.
  actors_->unreachable(*p.actors, conflict_with(p));
}

void cluster_shell::publish_protocols(peer& p) {
  p.has_other_protocol = protocols_.has_conflict(p.index);
  hosts_->give_way(protocols_.must_give_way());
}

std::string cluster_shell::conflict_with(const peer& p) const {
  return "node " + p.entry.name + " speaks another protocol than node " + options_.node +
         ", which speaks protocol " + std::to_string(options_.protocol) + "; " +
         detail::full_stop_advice;
}

std::map<std::string, std::string> cluster_shell::protocol_problems() const {
  std::map<std::string, std::string> all;
  for (const auto& p : peers_)
    if (p->has_other_protocol) all[p->entry.name] = conflict_with(*p);
  return all;
}

}  // namespace coppice
