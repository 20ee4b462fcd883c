// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/actors/detail/wait_budget.hpp>
#include <coppice/supervision/groups/departures_private.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/replicas.hpp>
#include <coppice/supervision/groups/forwarded_ask_private.hpp>
#include <coppice/supervision/groups/placement_shell_private.hpp>
#include <coppice/supervision/groups/singleton_progress_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <string>

namespace coppice::detail {

/// Executes the `placement` of a keyed group that runs on several nodes: sends each message to its
/// key's owner or holds it, and starts and stops the local actors whose keys move.
class keyed_group::router final : placement_shell::owner {
 public:
  router(keyed_group& of, bool runs_here, bool durable);
  ~router() override;

  void take(std::string&& key, node* x, bool sent_on);
  void came_back(routed_request&& x, std::size_t from_place);
  /// Retries the waiting messages.
  void serve();
  group_state state() const;
  /// Passes a message to an actor, or to another node's group.
  void deliver(cell& to, node* x) const;

  // The local actors: key_hosting.cpp.
  void update_nodes(group_peers&& elsewhere);
  /// Whether the key's always-on actor runs on this node.
  bool serves(const std::string& key) { return rules().serves(key, now()); }
  /// Lets an always-on actor finish and end if another node owns its key. False: none does.
  bool lets_depart(const std::string& key);
  /// A departing actor has finished its work, or has ended.
  void review_soon();
  /// `is_for_good`: false if it only has to get its lease again.
  void on_singleton_ended(bool is_for_good);
  void on_partition_closed(const std::string& key);
  void on_lease_news(std::uint64_t term);
  /// `report`: one of the singleton itself, or a `subtree_news`.
  void follow_singleton_start(const control_node& report, bool is_leaving);
  bool has_failed_to_start() const noexcept { return singleton_.has_failed(); }
  /// Sends the one-way messages of a singleton that could not start to the next host: the list
  /// from its mailbox, and then those that wait here.
  void pass_on(node* first);

 private:
  /// A request, or a one-way message that uses `call` only for its key.
  struct waiting_message : routed_request {
    node* event = nullptr;
    tick since = 0;
    wait_budget::share weight{};
  };
  /// What waits ahead of a message for its key.
  enum class blocker : std::uint8_t { none, events, request };
  struct alarm : waiting {
    router* owner = nullptr;
  };

  placement& rules() noexcept { return placed_.rules(); }
  const placement& rules() const noexcept { return placed_.rules(); }
  tick now() const noexcept { return group_.cell_->now(); }
  bool is_refusing() const { return hold_ == group_hold::held_back && !rules().has_successor(); }

  /// Like `placement::route`, unless `spares_singleton`.
  placement::destination route_of(const std::string& key);
  /// `is_older`: than the messages that wait here.
  void take_event(std::string&& key, node* x, bool is_older = false);
  void take_request(std::string&& key, request* x);
  bool send(routed_request& x);
  bool forward(routed_request& x, std::uint32_t to, bool is_offer = false);
  void forward_event(const std::string& key, node* x, std::uint32_t to);
  bool send_to_old_actor(waiting_message& x, bool overtakes_events);
  void wait(routed_request&& x);
  bool serve_request(waiting_message& x, blocker earlier);
  bool serve_event(waiting_message& x, bool is_blocked);
  void refuse(request* x, errc code, std::string why) const;
  void set_alarm();
  void on_alarm();
  std::string why_none(const std::string& key);
  bool has_messages_to_finish() const override;

  // key_hosting.cpp
  void on_placement() override;
  void accept(std::string&& key, node* x);
  bool accepts(const std::string& key, const node& x);
  bool spares_singleton() const;
  void report_start(singleton_progress::outcome start);
  bool has_actor(const std::string& key) const;
  void note_forwarded(const std::string& key, node& x);
  void review();
  void review_singleton();
  void review_plain_keys(bool is_scan_due);
  void count_departing_singleton(bool is_departing);
  void list_departures();
  void schedule_scan(tick delay);
  void publish_stalls();
  void tell_if_empty();

  keyed_group& group_;
  node_context& context_;
  const bool runs_here_, durable_;
  const cell_ptr registry_;  ///< `/coppice.groups`; null: the node has no peers
  const std::shared_ptr<group_ledger> ledger_;  ///< its places are the members' numbers
  const std::shared_ptr<pending_asks_by_key> pending_;
  placement_shell placed_;
  departures departures_{group_};
  singleton_progress singleton_;
  std::uint32_t drained_ = 0;  ///< the number of other, drained nodes that run the group
  bool leaving_ = false, wrong_store_ = false;  ///< this node
  group_hold hold_ = group_hold::none;
  tick drained_at_ = 0;
  bool told_empty_ = false, is_singleton_departing_ = false;
  std::uint64_t order_ = 0;  ///< of the last message that was held or tracked
  /// The same for those that go ahead of all others. `order_` begins above this type's range.
  std::uint32_t older_order_ = 0;
  std::map<std::uint64_t, waiting_message> waiting_;  ///< by order
  /// By key, the last request that was offered to an old actor. It may still be refused.
  std::map<std::string, std::weak_ptr<pending_ask>> offered_;
  std::size_t held_events_ = 0;  ///< the one-way messages in `waiting_`
  reserve_share held_reserve_;
  bool awaits_reply_ = false;  ///< a message waits behind a request in flight
  wait_budget budget_{*group_.cell_};
  tick next_deadline_ = 0;  ///< the earliest in `waiting_`
  std::uint32_t rounds_ = 0;  ///< consecutive retry rounds without progress
  tick scan_at_ = 0;  ///< when to look for actors that run on the wrong node; zero: never
  tick review_at_ = 0;  ///< when to look at the departures again; zero: never
  std::uint64_t scanned_view_ = 0;
  bool was_agreed_ = false, knew_hosts_ = false;  ///< at the last review
  std::minstd_rand random_;
  alarm alarm_;
};

}  // namespace coppice::detail
