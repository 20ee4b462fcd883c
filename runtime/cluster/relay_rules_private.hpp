// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/liveness.hpp>
#include <coppice/runtime/config/limits.hpp>
#include <coppice/runtime/wire/link.hpp>

#include <chrono>
#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Gossip: asks the receiver to relay a connection to `peer`.
struct relay_request {
  std::string peer;
};
/// Gossip: the sender relays the connection that shows this ticket.
struct relay_offer {
  std::string peer;
  coppice::wire::relay_ticket ticket{};
};

/// Decides when a node asks others to relay its connection to a peer, and when it relays for
/// others. See docs/internals/wire.md#relays. Pure, and not thread-safe.
class relay_rules {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  struct peer_state {
    opinion status = opinion::unknown;
    time_point since{};  ///< of that status
    time_point heard{};
    bool is_absent = false;  ///< see `optional_peers`
    bool is_bypassed = false;
    bool has_direct_link = false;
    bool is_in_relayed_handshake = false;
  };
  struct route {
    peer_index relay;
    peer_index peer;

    auto operator<=>(const route&) const = default;
  };

  relay_rules(const liveness_options& options, const coppice::wire::limits& limits,
              std::size_t peers);

  // ---- the node that needs a relay ----------------------------------------------------------
  /// To be called often, with the states of all peers. Returns the requests to send.
  std::vector<route> poll(std::span<const peer_state> peers, time_point now);
  /// Whether a relayed link to the peer would be used now.
  bool needs_relay(const peer_state& peer, time_point now) const;
  /// Whether to dial through the node that has made an offer. If so, `on_dial_ended` must follow.
  /// All offers are dialled, because a relay's address may not be reachable.
  bool on_offer(route offered, const peer_state& state, time_point now);
  void on_dial_ended(route dialled) { dials_.erase(dialled); }

  // ---- the relay ----------------------------------------------------------------------------
  /// The ticket for `from`, which is up since `from_since`, unless this node cannot relay to
  /// `peer`.
  std::optional<coppice::wire::relay_ticket> on_request(
      peer_index from, time_point from_since, peer_index peer, const peer_state& state,
      time_point now, const std::function<std::uint64_t()>& random);
  /// The peer that the ticket leads to. A ticket is valid once.
  std::optional<peer_index> redeem(const coppice::wire::relay_ticket& ticket);

 private:
  struct attempt {
    time_point next_request{};
    std::chrono::milliseconds pause{0};
    peer_index next_relay = 0;
  };

  liveness_options options_;
  std::chrono::milliseconds first_pause_, max_pause_;
  std::vector<attempt> attempts_;
  std::set<route> dials_;
  time_point polled_at_{};
  std::map<std::pair<peer_index, peer_index>, coppice::wire::relay_ticket> tickets_;
};

}  // namespace coppice::detail
