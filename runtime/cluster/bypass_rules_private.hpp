// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/config/liveness_options.hpp>
#include <coppice/runtime/wire/link_progress_private.hpp>
#include <coppice/supervision/groups/placement_state_private.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace coppice::detail {

/// Decides which peers this node probes, and which of them its groups route around. Pure.
/// docs/internals/bypass.md has the rules and their reasons.
///
/// A probe's reply needs both directions of the link and a worker of the peer, but no handler of
/// the program. A peer is identified by its position among this node's peers.
class bypass_rules {
 public:
  /// `on_poll` is due at this interval.
  static constexpr tick poll_ms = 100;
  /// A bypass within this time of the last one is a relapse, and is *held* after the next reply.
  static constexpr tick relapse_ms = 30'000;
  static constexpr tick first_hold_ms = 1'000, longest_hold_ms = 8'000;

  struct sample {
    bool has_requests = false;  ///< of this node, that wait for a reply
    coppice::wire::link_progress link{};
  };

  bypass_rules(const liveness_options& options, tick ack_every_ms, std::size_t peers);

  // ---- events -----------------------------------------------------------------------------------
  /// `has_run`: false if this node may have failed to read replies since the last poll. Returns the
  /// peers that need a probe now. A peer's reply is awaited from then on.
  std::vector<std::size_t> on_poll(tick now, bool has_run, std::span<const sample> peers);
  /// The peer has answered the probe.
  void on_reply(std::size_t from);
  /// The probe has ended without an answer, so the next poll sends another.
  void on_probe_lost(std::size_t to) { peers_[to].is_probe_in_flight = false; }
  /// The peer has answered any request in that time. Only such a peer is probed.
  void on_round_trip(std::size_t from, tick took);
  /// The peer is unreachable or has restarted, so its groups are gone.
  void on_lost(std::size_t which);
  /// The peer has announced whether it holds a bypass of this node.
  void on_announcement(std::size_t from, bool holds_bypass) {
    peers_[from].holds_bypass_of_self = holds_bypass;
  }

  // ---- answers ----------------------------------------------------------------------------------
  bypass_level level(std::size_t of) const { return peers_[of].level; }
  /// Durable groups bypass the peer although it has answered, because it keeps relapsing.
  bool is_held(std::size_t which) const {
    return peers_[which].level == bypass_level::durable && peers_[which].has_answered;
  }
  /// The peer is bypassed, but answers for now. It is a better choice than one that does not.
  bool is_responding(std::size_t which) const {
    return peers_[which].has_answered && overdue(peers_[which]) < replicas_ms_;
  }
  /// The peer acknowledges nothing, as opposed to having no worker free.
  bool is_silent(std::size_t which) const { return is_silent(peers_[which]); }
  /// Whether some peer is bypassed, or has been silent for long enough that it may bypass this one.
  bool has_missing_peer() const;
  /// This node keeps pausing, and a peer holds a bypass of it. All nodes should do the same, or its
  /// keys would have two owners.
  bool bypasses_self() const;

 private:
  struct peer {
    std::optional<tick> round_trip{};  ///< the shortest
    coppice::wire::link_progress link{};  ///< at the last poll
    tick unheard_for = 0, unacknowledged_for = 0;

    bool is_probe_in_flight = false;
    std::optional<tick> waited{};  ///< for a reply; empty: none is awaited
    /// `link.acknowledged` once the probe has arrived; empty until the next poll.
    std::optional<std::uint64_t> probe_end{};
    std::optional<tick> probed_at{}, late_at{};

    bypass_level level = bypass_level::none;
    bool has_answered = false;  ///< during this bypass
    tick hold_ms = 0, calm_for = 0;
    std::optional<tick> returned_at{};  ///< the end of the last bypass
    bool holds_bypass_of_self = false;
  };

  void observe(peer& p, const coppice::wire::link_progress& link, tick ran);
  void judge(peer& p, tick ran, bool may_bypass_busy);
  void end_bypass(peer& p) const;
  std::vector<std::size_t> choose_probes(std::span<const sample> samples);
  tick overdue(const peer& p) const;
  bool is_silent(const peer& p) const;
  bool is_recent(std::optional<tick> at, tick within) const { return at && clock_ - *at <= within; }
  bool is_overload_general() const;

  const tick silent_ms_, busy_ms_, replicas_ms_;  ///< the thresholds; 0: off
  const tick heartbeat_ms_, ack_every_ms_;
  std::vector<peer> peers_;
  std::optional<tick> polled_at_;
  tick clock_ = 0;  ///< the time for which this node has run
  std::optional<tick> own_pause_at_;
};

}  // namespace coppice::detail
