// SPDX-License-Identifier: BSD-3-Clause
// The shell around `relay_rules`.
#include <coppice/runtime/cluster/cluster_peer_private.hpp>

#include <algorithm>

namespace coppice {

detail::relay_rules::peer_state cluster_shell::relay_state(peer& p) const {
  const bool has_link = p.machine->link() != wire::no_link;
  member bypass;
  hosts_->describe_bypass(p.index, bypass);
  const std::lock_guard lock{p.guard};
  return {.status = p.seen.what,
          .since = std::max(p.changed, born_),
          .heard = p.heard,
          .is_absent = p.absent,
          .is_bypassed = bypass.bypassed,
          .has_direct_link = has_link && p.relay.empty(),
          .is_in_relayed_handshake = p.machine->is_in_relayed_handshake()};
}

void cluster_shell::ask_for_relays(time_point at) {
  if (!options_.uses_relays || parting_) return;
  std::vector<detail::relay_rules::peer_state> states;
  states.reserve(peers_.size());
  for (const auto& p : peers_) states.push_back(relay_state(*p));
  for (const auto& request : relays_.poll(states, at)) {
    gossip g;
    g.relay_request = {peers_[request.peer]->entry.name};
    send_gossip(*peers_[request.relay], g);
  }
}

void cluster_shell::on_relay_gossip(peer& from, const gossip& g) {
  if (parting_) return;
  if (peer* const to = g.relay_request ? find(g.relay_request->peer) : nullptr) {
    gossip reply;
    if (const auto ticket = relays_.on_request(from.index, relay_state(from).since, to->index,
                                               relay_state(*to), now(), options_.random)) {
      reply.relay_offer = {to->entry.name, *ticket};
      send_gossip(from, reply);
    }
  }
  if (peer* const to = g.relay_offer ? find(g.relay_offer->peer) : nullptr;
      to && relays_.on_offer({from.index, to->index}, relay_state(*to), now()))
    carrier_->dial_through(
        {to->entry.name, from.entry.name, from.entry.address, g.relay_offer->ticket});
}

std::optional<wire::relay_target> cluster_shell::on_ticket(const wire::relay_ticket& ticket) {
  const auto index = relays_.redeem(ticket);
  if (!index) return std::nullopt;
  const cluster_options::entry& to = peers_[*index]->entry;
  // After this silence, both nodes have closed the link.
  return wire::relay_target{to.name, to.address,
                            options_.liveness.indirect_limit + options_.limits.handshake_deadline};
}

void cluster_shell::on_relayed_link(peer& p, connection& c, time_point at) {
  const wire::link_info& info = c.link->info();
  c.relay = find(info.relay);
  relays_.on_dial_ended({c.relay->index, p.index});
  if (!relays_.needs_relay(relay_state(p), at)) return c.link->close("it is not needed any more");
  c.of = &p;
  p.machine->relayed_link_opened(c.id, info.relay, info.certificate_name, at);
}

void cluster_shell::on_relayed_dial_failed(std::string_view name, std::string_view relay,
                                           std::string_view why) {
  peer* const p = find(name);
  const peer* const through = find(relay);
  if (!p || !through) return;
  relays_.on_dial_ended({through->index, p->index});
  note(*p, cluster_options::weight::debug,
       "node " + p->entry.name + " cannot be reached through node " + through->entry.name + ": " +
           std::string{why});
}

void cluster_shell::set_relay(peer& p, const std::string& relay) {
  {
    const std::lock_guard lock{p.guard};
    p.relay = relay;
  }
  const bool was_relayed = std::exchange(p.was_relayed, !relay.empty());
  if (!relay.empty())
    note(p, cluster_options::weight::warning, relay_problem(options_.node, p.entry.name, relay));
  else if (was_relayed)
    note(p, cluster_options::weight::info,
         "node " + options_.node + " has a direct connection to node " + p.entry.name + " again");
}

std::string relay_problem(const std::string& node, const std::string& peer,
                          const std::string& relay) {
  return "node " + node + " has no direct connection to node " + peer + ", so node " + relay +
         " relays their messages; check the network and the firewall between the two";
}

}  // namespace coppice
