// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

namespace coppice::detail {

/// Knows which peers speak another protocol, and decides whether this node may serve. Pure.
///
/// Such nodes cannot agree on placement, so both would own the same plain keys. A node therefore
/// gives way to them, unless its own protocol is *established*: the cluster has run without them.
class protocol_conflicts {
 public:
  explicit protocol_conflicts(std::size_t peers = 0) : peers_(peers, state::not_contacted) {}

  /// A handshake with the peer has failed because of its protocol.
  void on_refusal(std::size_t peer) { peers_[peer] = state::conflicting; }
  void on_session(std::size_t peer, bool is_peer_established) {
    is_established_ = is_established_ || is_peer_established;
    set(peer, state::harmless);
  }
  /// Nothing listens at the peer's address.
  void on_stopped(std::size_t peer) { set(peer, state::harmless); }
  /// A dial has failed in another way, so the peer may be paused or cut off.
  void on_silence(std::size_t peer, bool is_optional) {
    if (may_have_conflict(peer)) set(peer, state::silent_after_conflict);
    else set(peer, is_optional ? state::absent : state::silent);
  }

  bool has_conflict(std::size_t peer) const { return peers_[peer] == state::conflicting; }
  /// The peer has shown another protocol, and is not known to have stopped. It must be dialled.
  bool may_have_conflict(std::size_t peer) const {
    return has_conflict(peer) || peers_[peer] == state::silent_after_conflict;
  }
  bool is_established() const noexcept { return is_established_; }
  bool must_give_way() const { return !is_established_ && count(state::conflicting) > 0; }

 private:
  enum class state : unsigned char {
    not_contacted,
    harmless,
    absent,
    silent,
    silent_after_conflict,
    conflicting
  };

  std::ptrdiff_t count(state wanted) const { return std::ranges::count(peers_, wanted); }
  void set(std::size_t peer, state now) {
    peers_[peer] = now;
    if (is_established_ || count(state::not_contacted) + count(state::silent_after_conflict) +
                                   count(state::conflicting) >
                               0)
      return;
    // The silent peers may speak another protocol, so they must be fewer than the other nodes.
    is_established_ = count(state::silent) < 1 + count(state::harmless);
  }

  std::vector<state> peers_;
  bool is_established_ = false;
};

}  // namespace coppice::detail
