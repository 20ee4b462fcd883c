// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>
#include <coppice/supervision/groups/placement_state_private.hpp>
#include <coppice/supervision/groups/probation_private.hpp>
#include <coppice/supervision/groups/ranking_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

enum class placement_kind : std::uint8_t {
  replicas,  ///< they own nothing, so only the start and the agreement apply
  plain_keys,
  durable_keys,  ///< also the partitions of a queue
  plain_singleton,
  durable_singleton,
};

/// Decides, for one group on one node, who owns a key, when a key may move, and what must wait.
/// Pure. Its output is `state`, which the node announces to its peers. docs/internals/placement.md
/// has the rules.
///
/// A hand-over has three steps. Each member stops sending the moving keys' messages, and announces
/// its new view. Once all views agree, a host *seals* its view, and lets those actors finish. The
/// senders release a key's messages when no other host lists the key any more.
class placement {
 public:
  static constexpr std::uint32_t here = 0;
  /// How long a new group waits for silent peers. Replicas and durable keys lose nothing by a wrong
  /// choice, so they wait less.
  static constexpr tick meeting_ms = 3'000, short_meeting_ms = 1'000;
  /// How long members may disagree before each acts alone. It exceeds a pause that is no failure.
  static constexpr tick patience_ms = 4'000;
  /// While `needs_time`, `on_time` is due at this interval.
  static constexpr tick poll_ms = 100;
  /// How long a condition must last to be more than the delay of an announcement.
  static constexpr tick settling_ms = 1'000;
  /// After a plain singleton has had no holder for this long, every host waits for its lease.
  static constexpr tick longest_vacancy_ms = 7'000;
  static constexpr std::size_t max_kept_keys = 50'000;

  struct destination {
    enum class kind : std::uint8_t {
      send,  ///< to `node`
      meeting,  ///< this node does not know the group's hosts yet
      moving,  ///< the key's old actor has to end first
      vacant,  ///< the group has hosts, but none of them can serve now
      no_host,
    };
    kind what = kind::no_host;
    std::uint32_t node = here;
  };

  /// `id`: the group's, which places a singleton.
  placement(placement_kind kind, std::string id, placement_member self, tick now);

  // ---- events -----------------------------------------------------------------------------------
  void on_view(placement_view view, tick now);
  void on_time(tick now);
  /// All that this node has routed before the latest change of `view` has arrived.
  void on_flushed(tick now);
  /// The node has just refused a connection, or was lost with a request.
  void avoid(std::uint32_t node, tick until) { avoided_[node] = until; }
  /// The keys that have an actor here, although another node owns them.
  void on_kept_keys(std::span<const std::string_view> keys, tick now);
  /// This node has got the singleton's lease with that term, or has lost it if the term is 0.
  void on_lease(std::uint64_t term, tick now);
  /// The singleton has begun to stop, or a node that reaches more nodes has asked for its lease.
  void on_release_required(tick now);
  /// The singleton has no actor on this node any more.
  void on_released(tick now);
  /// A partition's actor has ended here, and another node owns it.
  void on_partition_closed(std::uint32_t partition);

  // ---- answers ----------------------------------------------------------------------------------
  /// Where a message of this node's own senders goes.
  destination route(std::string_view key, tick now);
  /// The node that gets the key once it has moved.
  std::optional<std::uint32_t> owner_of(std::string_view key, tick now);
  /// The other node that is known to have the old actor of a moving key.
  std::optional<std::uint32_t> keeper_of(std::string_view key) const;
  /// Whether an always-on actor should run on this node.
  bool serves(std::string_view key, tick now);
  /// Whether the key's actor on this node has to end, once `may_release` holds.
  bool is_foreign(std::string_view key, tick now);
  bool may_release() const noexcept;
  /// Whether this group routes around that node, and has another that can serve its requests.
  bool bypasses(std::uint32_t node) const;
  /// Whether the last view has taken a host's keys away without a drain.
  bool has_lost_host() const noexcept { return has_lost_host_; }
  /// The partitions that another node has closed since the previous view. Their owner has to read
  /// them again.
  const std::vector<std::uint32_t>& closed_elsewhere() const noexcept { return closed_elsewhere_; }
  /// Senders may have held many messages for one key, and release them together.
  bool expects_backlog(tick now) const noexcept;

  bool knows_hosts() const noexcept { return knows_hosts_; }
  /// False: keys move at once, and a node serves whatever it is sent.
  bool hands_over() const noexcept { return kind_ != placement_kind::durable_keys; }
  /// All members route by this node's view.
  bool is_agreed() const noexcept { return agreeing_ == view_.members.size(); }
  /// Another node can take this one's keys.
  bool has_successor() const noexcept { return has_successor_; }
  /// Whether this node has lost its rank, because it could not start the singleton.
  bool has_given_way() const noexcept { return self().has_given_up(); }
  /// This node and all other hosts are drained. They then serve only each other's senders.
  bool is_last_resort() const noexcept {
    return self().has_role && self().is_drained && !has_successor_;
  }
  bool needs_time() const noexcept;
  std::uint64_t view() const noexcept { return digest_; }
  const placement_state& state() const noexcept { return view_.members.front().state; }
  const std::vector<placement_member>& members() const noexcept { return view_.members; }
  /// The nodes among which keys are hashed, and their numbers.
  const std::vector<serving_node>& candidates() const noexcept { return candidates_; }
  const std::vector<std::uint32_t>& candidate_nodes() const noexcept { return candidate_nodes_; }

 private:
  placement_member& self() noexcept { return view_.members.front(); }
  const placement_member& self() const noexcept { return view_.members.front(); }
  bool is_singleton() const noexcept {
    return kind_ == placement_kind::plain_singleton || kind_ == placement_kind::durable_singleton;
  }
  static bool hashes_higher(std::string_view key, const placement_member& a,
                            const placement_member& b);
  bool is_bypassed(const placement_member& m) const noexcept;
  bool is_degraded(const placement_member& m) const noexcept;
  bool has_healthy_host() const;
  bool is_avoided(std::uint32_t node, tick now) const;
  destination without_owner() const;

  void pass_time(tick now);
  void compare_with(const placement_view& before);
  void decide(tick now);
  void rank_hosts();
  bool may_establish() const;
  void follow_probation(tick now);
  void list_candidates();
  void follow_agreement();
  void follow_hand_over();
  bool is_sealed(const placement_member& m) const noexcept {
    return m.state.view == digest_ && m.state.is_sealed;
  }
  bool is_moving(std::string_view key, std::uint32_t owner) const;
  destination route_among_drained(std::string_view key) const;

  // Singletons: placement_singleton.cpp.
  const placement_member* find_holder() const;
  void follow_holder();
  void release_if_due();
  void claim_if_due(tick now);
  bool has_better_host() const;
  bool is_challenger() const;
  bool is_holder_bypassed() const;
  bool is_substitute(tick now);
  std::uint64_t next_generation() const;
  destination route_to_singleton(tick now);

  const placement_kind kind_;
  const std::string id_;
  placement_view view_;
  tick seen_at_;
  tick age_ = 0;  ///< like all durations here, without this node's own pauses
  bool knows_hosts_ = false, has_successor_ = false;
  bool has_lost_host_ = false;
  ranking ranking_;
  probation probation_;
  bool uses_relapsing_hosts_ = false;  ///< because the group has no healthy one
  std::vector<std::uint32_t> closed_elsewhere_;
  std::vector<serving_node> candidates_;
  std::vector<std::uint32_t> candidate_nodes_;
  std::vector<bool> is_degraded_;  ///< of each candidate, unless it is also avoided
  std::map<std::uint32_t, tick> avoided_;

  std::uint64_t digest_ = 0;
  std::size_t agreeing_ = 0, sealed_ = 0;  ///< members, with `digest_`
  tick stalled_for_ = 0;  ///< since one of those numbers last rose
  tick disagreed_for_ = 0;  ///< over any number of views; it falls quickly during an agreement
  tick unsealed_for_ = 0;  ///< over any number of views
  tick moved_at_ = 0;  ///< the last change of the view, or the end of the last hand-over
  bool acts_alone_ = false;  ///< in this view
  std::set<std::uint64_t> settled_;  ///< the members whose arrival or drain moves no more keys
  std::vector<serving_node> unsettled_;  ///< the other members with the role and the best rank
  std::set<std::uint32_t> recent_owners_;  ///< the hosts with that rank since the last hand-over
  bool moves_all_keys_ = false;  ///< one of those is still a member, and the best rank has changed

  std::uint64_t term_ = 0;
  std::uint64_t rank_at_claim_ = 0;
  bool is_yielding_ = false;
  std::optional<placement_member> last_holder_;
  bool has_lost_holder_ = false;  ///< it has become unreachable without a hand-over
  tick vacant_for_ = 0, unserved_for_ = 0;  ///< this node, or any member, has had no holder
  bool is_any_unserved_ = false;
};

}  // namespace coppice::detail
