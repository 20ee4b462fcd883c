// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/relay_rules_private.hpp>

#include <algorithm>

namespace coppice::detail {

relay_rules::relay_rules(const liveness_options& options, const coppice::wire::limits& limits,
                         std::size_t peers)
    : options_(options),
      first_pause_(limits.reconnect_first),
      max_pause_(limits.reconnect_most),
      attempts_(peers) {}

bool relay_rules::needs_relay(const peer_state& peer, time_point now) const {
  if (peer.is_in_relayed_handshake || peer.is_absent) return false;
  if (peer.status == opinion::left) return false;
  // Replicas bypass a peer first. A relay then comes in time to spare durable keys a second owner.
  if (peer.status == opinion::up)
    return peer.is_bypassed && now - peer.heard >= 2 * options_.heartbeat;
  // A node that starts first gives its direct dials as much time as it gives a silent link.
  return peer.status != opinion::unknown || now - peer.since >= options_.suspect_after;
}

std::vector<relay_rules::route> relay_rules::poll(std::span<const peer_state> peers,
                                                  time_point now) {
  std::vector<route> requests;
  const auto count = static_cast<peer_index>(peers.size());
  const bool has_new_relay = std::ranges::any_of(peers, [this](const peer_state& each) {
    return each.status == opinion::up && each.since >= polled_at_;
  });
  polled_at_ = now;
  for (peer_index peer = 0; peer < count; ++peer) {
    attempt& a = attempts_[peer];
    if (has_new_relay || (peers[peer].status == opinion::up && !peers[peer].is_bypassed)) {
      a.next_request = {};
      a.pause = {};
    }
    if (now < a.next_request || !needs_relay(peers[peer], now)) continue;
    a.pause = std::max(first_pause_, std::min(2 * a.pause, max_pause_));
    a.next_request = now + a.pause;
    std::uint32_t asked = 0;
    for (peer_index seen = 0; seen < count && asked < options_.indirect_probes; ++seen) {
      const peer_index relay = a.next_relay++ % count;
      if (peers[relay].status != opinion::up || !peers[relay].has_direct_link ||
          dials_.contains({relay, peer}))
        continue;
      requests.push_back({relay, peer});
      ++asked;
    }
  }
  return requests;
}

bool relay_rules::on_offer(route offered, const peer_state& state, time_point now) {
  return needs_relay(state, now) && dials_.insert(offered).second;
}

std::optional<coppice::wire::relay_ticket> relay_rules::on_request(
    peer_index from, time_point from_since, peer_index peer, const peer_state& state,
    time_point now, const std::function<std::uint64_t()>& random) {
  // A peer that has just started or resumed is about to reach the other node directly. If both are
  // new to this node, it has returned itself.
  const auto is_new = [&](time_point since) { return now - since < options_.suspect_after; };
  if (state.status != opinion::up || (is_new(state.since) && !is_new(from_since)))
    return std::nullopt;
  if (from == peer || !state.has_direct_link || now - state.heard >= options_.heartbeat * 3 / 2)
    return std::nullopt;
  // An unused ticket stays valid, because its offer may still be in flight.
  const auto [entry, is_added] = tickets_.try_emplace({from, peer});
  if (is_added)
    std::ranges::generate(entry->second, [&] { return static_cast<std::byte>(random()); });
  return entry->second;
}

std::optional<peer_index> relay_rules::redeem(const coppice::wire::relay_ticket& ticket) {
  const auto found =
      std::ranges::find_if(tickets_, [&](const auto& each) { return each.second == ticket; });
  if (found == tickets_.end()) return std::nullopt;
  return tickets_.extract(found).key().second;
}

}  // namespace coppice::detail
