// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>
#include <coppice/supervision/groups/host_reports_private.hpp>
#include <coppice/supervision/groups/key_list_private.hpp>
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
/// When the hosts change, each member holds the messages of the keys that this affects. It releases
/// them once every host has reported a complete `key_list`: to the host that lists a key, and
/// otherwise to its owner.
class placement {
 public:
  static constexpr std::uint32_t here = 0;
  /// How long a new group waits for silent peers. Replicas and durable keys lose nothing by a wrong
  /// choice, so they wait less.
  static constexpr tick meeting_ms = 3'000, short_meeting_ms = 1'000;
  static constexpr tick patience_ms = key_list::patience_ms;
  /// While `needs_time`, `on_time` is due at this interval.
  static constexpr tick poll_ms = 100;
  /// How long a condition must last to be more than the delay of an announcement.
  static constexpr tick settling_ms = 1'000;
  /// After a plain singleton has had no holder for this long, every host waits for its lease.
  static constexpr tick longest_vacancy_ms = 7'000;
  static_assert(patience_ms > meeting_ms, "a host must wait for a member that is still meeting");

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
  void on_check(std::uint32_t from, const placement_check& check, tick now);
  /// `report`: null if the check has failed.
  void on_report(std::uint32_t from, const host_report* report, tick now);
  /// The node has just refused a connection, or was lost with a request.
  void avoid(std::uint32_t node, tick until) { avoided_[node] = until; }
  /// The singleton has started here with its subtrees, and has kept running.
  void on_started(tick now);
  /// It keeps failing to start. False: no other host can try.
  bool give_way(tick now);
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
  destination route(const std::string& key, tick now);
  /// The same, whether or not this node lists the key.
  destination route_onward(const std::string& key, tick now);
  /// For this node's transfer. Two hosts that both hold the key must not wait for each other.
  destination route_transfer(const std::string& key, tick now);
  /// A node that waits for the lease of a vacant singleton. Another one may still get it.
  std::optional<std::uint32_t> claimant() const;
  /// The node that gets the key once it has moved.
  std::optional<std::uint32_t> owner_of(std::string_view key, tick now);
  /// Whether an always-on actor should run on this node.
  bool serves(const std::string& key, tick now);
  /// Whether the key's actor on this node belongs elsewhere.
  bool is_foreign(std::string_view key, tick now);
  /// Whether another host has the key's actor, or has yet to transfer what that has left.
  bool is_listed_elsewhere(const std::string& key) const { return route_by_lists(key).has_value(); }
  /// Whether another node runs the singleton, and keeps it.
  bool is_outdone() const;
  /// Whether this group routes around that node, and has another that can serve its requests.
  bool bypasses(std::uint32_t node) const;
  /// Changes whenever a key may get another route, other than by a host's list.
  std::uint64_t routes_version() const noexcept { return routes_version_; }
  /// The partitions that another node has closed since the previous view. Their owner has to read
  /// them again.
  const std::vector<std::uint32_t>& closed_elsewhere() const noexcept { return closed_elsewhere_; }

  bool knows_hosts() const noexcept { return knows_hosts_; }
  /// Whether all hosts have reported complete lists for this view.
  bool is_settled() const noexcept { return is_settled_; }
  key_list& own_keys() noexcept { return own_keys_; }
  const key_list& own_keys() const noexcept { return own_keys_; }
  host_reports& reports() noexcept { return reports_; }
  /// Another node can take this one's keys.
  bool has_successor() const noexcept { return has_successor_; }
  /// Whether this node has given up on starting the singleton, which has not started since.
  bool has_given_way() const noexcept { return self().has_given_up(); }
  /// This node and all other hosts are drained. They then serve only each other's senders.
  bool is_last_resort() const noexcept {
    return self().has_role && self().is_drained && !has_successor_;
  }
  bool needs_time() const noexcept;
  std::uint64_t view() const noexcept { return digest_; }
  const placement_state& state() const noexcept { return view_.members.front().state; }
  /// The same, with the latest changes of `own_keys`.
  const placement_state& announcement();
  /// Null: the node is no member.
  const placement_member* find_member(std::string_view name) const;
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
  std::uint64_t identity_in_view(const placement_member& m) const;
  bool is_skipped(const placement_member& m) const noexcept;
  void follow_reports();
  void follow_hand_over();
  destination route_to_owner(const std::string& key, tick now);
  std::optional<destination> route_by_lists(const std::string& key) const;
  bool is_moving(std::string_view key, std::uint32_t owner) const;

  // Singletons: placement_singleton.cpp.
  const placement_member* find_holder() const;
  void follow_holder();
  bool may_have_messages(std::uint32_t former_holder) const;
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
  std::uint64_t routes_version_ = 0;
  ranking ranking_;
  probation probation_;
  bool uses_relapsing_hosts_ = false;  ///< because the group has no healthy one
  std::vector<std::uint32_t> closed_elsewhere_;
  std::vector<serving_node> candidates_;
  std::vector<std::uint32_t> candidate_nodes_;
  std::vector<bool> is_degraded_;  ///< of each candidate, unless it is also avoided
  std::map<std::uint32_t, tick> avoided_;

  std::uint64_t digest_ = 0;
  key_list own_keys_;
  host_reports reports_;
  bool is_settled_ = false;
  std::set<std::uint64_t> settled_;  ///< the members whose arrival or drain moves no more keys
  std::vector<serving_node> unsettled_;  ///< the other members with the role and the best rank
  std::set<std::uint32_t> recent_owners_;  ///< the hosts with that rank since the last hand-over
  bool moves_all_keys_ = false;  ///< one of those is still a member, and the best rank has changed

  std::uint64_t term_ = 0;
  std::uint32_t turn_at_claim_ = 0;
  /// A second failure, while the singleton runs elsewhere, is not an outage that all nodes share.
  bool has_retried_start_ = false;
  bool is_yielding_ = false;
  std::optional<placement_member> last_holder_;
  std::set<std::uint32_t> former_holders_;  ///< those for which `may_have_messages` is true
  bool has_lost_holder_ = false;  ///< it has become unreachable without a hand-over
  tick vacant_for_ = 0, unserved_for_ = 0;  ///< this node, or any member, has had no holder
  bool is_any_unserved_ = false;
};

}  // namespace coppice::detail
