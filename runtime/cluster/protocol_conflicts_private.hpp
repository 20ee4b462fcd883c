// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

namespace coppice::detail {

/// Knows which peers speak another protocol, and decides whether this node may serve. Pure.
///
/// Such nodes cannot agree on placement, so both would own the same plain keys. The node that has
/// started later gives way: it serves no group until those peers have stopped.
class protocol_conflicts {
 public:
  explicit protocol_conflicts(std::size_t peers = 0) : peers_(peers, state::not_contacted) {}

  /// A handshake with the peer has failed because of its protocol.
  void on_refusal(std::size_t peer) {
    if (peers_[peer] == state::not_contacted) peers_[peer] = state::started_earlier;
    else if (peers_[peer] == state::no_conflict) peers_[peer] = state::started_later;
  }
  /// A session with the peer has begun, or a dial has not reached it.
  void on_no_conflict(std::size_t peer) { peers_[peer] = state::no_conflict; }

  bool has_conflict(std::size_t peer) const { return peers_[peer] > state::no_conflict; }
  bool must_give_way() const { return std::ranges::count(peers_, state::started_earlier) > 0; }

 private:
  enum class state : unsigned char { not_contacted, no_conflict, started_later, started_earlier };
  std::vector<state> peers_;
};

}  // namespace coppice::detail
