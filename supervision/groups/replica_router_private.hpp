// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/admission_control.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/supervision/groups/detail/balancer.hpp>
#include <coppice/supervision/groups/forwarded_ask_private.hpp>
#include <coppice/supervision/groups/placement_shell_private.hpp>
#include <coppice/supervision/groups/pool_sizer_private.hpp>
#include <coppice/supervision/groups/replica_queue_private.hpp>
#include <coppice/supervision/groups/replica_set_private.hpp>
#include <coppice/supervision/groups/transfers_private.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <vector>

namespace coppice::detail {

/// Routes a group's events, and queues requests while no replica is free. Local replicas are
/// preferred. A request from another node is never forwarded again; that node chooses where to
/// retry.
class group::router final : placement_shell::owner, transfers::owner {
 public:
  router(group& of, const pool_setup& options);
  ~router() override;

  void route_event(node* event);
  void route_event(request* x);
  /// Lets a one-way message wait for a host.
  void hold(node* event);
  /// Requeues a returned request at the front, because it has already waited.
  void came_back(const routed_request& x, std::size_t from_place);
  /// Called when a request was answered at `place` while others are waiting.
  void answered(std::size_t place);
  /// Routes the waiting requests in order, as long as a replica is free.
  void serve();
  void update_nodes(group_peers&& elsewhere);
  group_state state();
  placement_shell& placed() noexcept { return placed_; }
  result<transfer_receipt> on_transfer(const transfer_page& page);

 private:
  struct alarm : waiting {
    router* owner = nullptr;
  };
  struct remote_group {
    group_peer at;
    tick backoff_until = 0;
    std::uint32_t refusals = 0;  ///< consecutive; limits the node to one request until it replies
    bool is_bypassed = false;
  };

  /// A one-way message on a node that has no replicas, and knows no other node that has. Or one for
  /// all replicas, on a node that does not know the other hosts yet.
  struct held_event {
    node* event;
    wait_budget::share weight;
  };

  void on_placement(const std::vector<listed_key>*) override { serve(); }
  /// `is_moved`: another mailbox or `held_` has accepted it, so the limits no longer apply.
  bool try_route(node* event, bool is_moved = false);
  bool send_to_other_hosts(node* event, bool is_moved);

  /// A request is not forwarded if it came from another node, or if its event has no wire name.
  static bool may_leave(const request& x) { return !x.remote && x.type->event->wire; }
  std::size_t copies() const noexcept { return replicas_.size(); }
  std::size_t place_of(const remote_group& r) const { return max_copies_ + r.at.node; }
  void refresh_candidates();
  void weigh_by_history();
  candidate as_candidate(const remote_group& r) const;
  std::size_t choose_for(bool forwardable);
  bool any_runs() const;
  bool are_all_blocked() const;
  bool all_wait(const request& x, const group_peer& there) const;
  bool try_route(const routed_request& x);
  void refuse(request* x, errc code, std::string why, cause_kind kind = cause_kind::none) const;
  void tell_if_empty();
  std::string why_none() const;

  // Waiting requests: replica_waiting.cpp.
  void wait_for_replica(request* x);
  void serve_held_events();
  /// How long a node gets no requests after it has shed one.
  static constexpr tick shedding_peer_backoff = 250;
  bool shed_unless_in_time(const routed_request& x);
  void shed_waiting();
  void note_if_down();
  void expire_waiting();
  void set_alarm();
  void on_alarm();

  // A stopping node's replicas: replica_moves.cpp.
  placement_shell::stop_work prepare_stop() override;
  void collect_messages(cell& replica, std::size_t index);
  std::optional<std::uint32_t> destination_of(const std::string& key) override;
  void take_back(const std::string&, moving_items) override {}
  moving_codec codec_for(const event_type& event) const override { return codec_of(event); }
  void on_transferred(const std::string&) override {}

  // The size of the pool: replica_scaling.cpp.
  void note_busy_replicas();
  bool is_scheduler_saturated();
  void resize();

  group& group_;
  const cell_ptr registry_;  ///< `/coppice.groups`; null: the node has no peers
  const std::shared_ptr<group_ledger> ledger_;
  const std::uint32_t in_hand_;  ///< the limit of requests in flight per replica; zero: unlimited
  const std::uint32_t max_copies_;
  replica_set replicas_;
  pool_sizer sizer_;
  admission_control admission_;
  std::vector<remote_group> elsewhere_;
  std::vector<candidate> all_;  ///< a snapshot of the local replicas, then of `elsewhere_`
  std::uint32_t drained_ = 0;  ///< the number of other, drained nodes that run the group
  bool leaving_ = false;  ///< this node is drained
  bool told_empty_ = false;
  std::minstd_rand random_;
  replica_queue wait_queue_;
  host_wait held_{*group_.cell_};
  std::deque<held_event> held_events_;
  placement_shell placed_;
  transfers transfers_{*group_.cell_, placed_, *this};
  std::optional<hand_over> pauses_;  ///< of the replicas, once the group is told to stop
  /// Once they have had to go: held by each that has not returned its messages yet.
  std::shared_ptr<const void> collecting_;
  tick resized_at_ = 0;
  tick unchanged_since_ = 0;  ///< requests have waited for the same replicas since then
  /// The time and `core::saturated_time` since which the scheduler's load is judged.
  tick load_sampled_at_ = 0, saturated_time_ = 0;
  bool has_logged_limit_ = false;
  alarm alarm_;
};

}  // namespace coppice::detail
