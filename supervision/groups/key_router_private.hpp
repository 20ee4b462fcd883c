// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/keyed.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/replicas.hpp>
#include <coppice/supervision/groups/forwarded_ask_private.hpp>
#include <coppice/supervision/groups/key_moves_private.hpp>
#include <coppice/supervision/groups/placement_shell_private.hpp>
#include <coppice/supervision/groups/singleton_progress_private.hpp>
#include <coppice/supervision/groups/start_failures_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

namespace coppice::detail {

/// So many consecutive messages without a key go to one partition of a host, and share its commits.
inline constexpr std::uint32_t messages_in_a_row = 200;

inline constexpr const char* held_back_refusal =
    "the node is held back, because its build cannot read the stored data or its peers speak "
    "another protocol, and no other node serves the group; the request was not executed: see "
    "`coppice status`";

/// Executes the `placement` of a keyed group that runs on several nodes: sends each message to its
/// key's owner or holds it, and starts and stops the local actors whose keys move.
class keyed_group::router final : placement_shell::owner {
 public:
  router(keyed_group& of, bool runs_here, bool durable);
  ~router() override;

  void take(std::string&& key, node* x, forwarding how);
  void came_back(routed_request&& x, std::size_t from_place);
  /// Retries the messages that have waited for a reply.
  void on_replies();
  /// Routes a request from the mailbox of a moving actor, and returns its placeholder.
  moving_item adopt(const std::string& key, request* x);
  /// The key's transfer is complete.
  void on_key_left(const std::string& key);
  group_state state() const;
  placement_shell& placed() noexcept { return placed_; }
  bool is_member(std::string_view node) const { return rules().find_member(node) != nullptr; }
  bool is_durable() const noexcept { return durable_; }
  bool is_drained() const noexcept { return leaving_; }
  bool is_held_back() const noexcept { return hold_ == group_hold::held_back; }
  bool is_refusing() const { return is_held_back() && !rules().has_successor(); }

  // The local actors: key_hosting.cpp.
  void update_nodes(group_peers&& elsewhere);
  /// Whether the key's always-on actor runs on this node.
  bool serves(const std::string& key) { return rules().serves(key, now()); }
  /// For a message that any partition can handle.
  std::uint32_t choose_partition();
  /// Whether this node may start the key from its checkpoint, without a message.
  bool may_recover(const std::string& key);
  bool accepts_transfer(const std::string& key);
  /// Makes sure that an actor ends which a node with another view has used here.
  void note_forwarded(const std::string& key);
  std::size_t moving_actors() const noexcept { return moves_.actors(); }
  bool is_moving(const std::string& key) const { return moves_.contains(key); }
  void on_held(const std::string& key, const node& x, bool must_end);
  /// Lets an always-on actor move if another node owns its key. False: it must end at once.
  bool lets_depart(const std::string& key);
  /// The actor has ended for good. True: it moves, with what it has left.
  bool on_left(entry& e, leftover* left);
  void review_soon();
  void on_lease_lost();
  void on_lease_news(std::uint64_t term);
  /// `report`: one of the singleton itself, or a `subtree_news`.
  void follow_singleton_start(const control_node& report, bool is_leaving);
  /// Whether the singleton's messages wait for the outcome of its start.
  bool spares_singleton() const;
  /// It could not start, or it waits for its lease and must not get it any more.
  bool is_singleton_down() const;

 private:
  /// A request, or a one-way message.
  struct waiting_message : routed_request {
    node* event = nullptr;
    wait_budget::share weight{};
    bool was_held = true;  ///< false: only earlier messages to the same host have delayed it
  };
  /// The messages that wait for one key. Only the first can be sent.
  struct key_queue {
    std::map<std::uint64_t, waiting_message> messages;  ///< by order
    std::uint32_t rounds = 0;  ///< attempts without progress
    std::pair<tick, std::uint64_t> retry{};  ///< its place in `retries_`
  };
  using known_queue = std::pair<const std::string, key_queue>;
  struct alarm : waiting {
    router* owner = nullptr;
  };

  placement& rules() noexcept { return placed_.rules(); }
  const placement& rules() const noexcept { return placed_.rules(); }
  tick now() const noexcept { return group_.cell_->now(); }
  bool is_waiting(const std::string& key) const {
    return !queues_.empty() && queues_.contains(key);
  }

  void take_event(std::string&& key, node* x, bool was_held);
  void take_request(std::string&& key, request* x);
  bool send_event(const std::string& key, node* x, std::uint64_t order, bool was_held);
  std::optional<std::uint32_t> destination_of(const routed_request& x);
  bool send(routed_request& x);
  void send_to(routed_request& x, std::uint32_t to);
  void forward_event(node* x, std::uint32_t to, bool was_held);
  void refuse(request* x, errc code, std::string why) const;
  std::string why_none(const std::string& key);

  // The waiting messages: key_queues.cpp.
  void wait(routed_request&& x);
  void enqueue(const std::string& key, std::uint64_t order, waiting_message x);
  void serve(const std::string& key, bool has_new_route);
  void serve_all();
  bool serve_event(const std::string& key, std::uint64_t order, waiting_message& x);
  bool release_held_events();
  void give_up_waiting(waiting_message& x);
  void plan_retry(known_queue& q);
  void set_alarm();
  void on_alarm();

  // key_hosting.cpp
  void on_placement(const std::vector<listed_key>* keys) override;
  placement_shell::stop_work prepare_stop() override;
  bool runs(const std::string& key) override;
  void on_duplicate(const std::string& key) override { moves_.on_duplicate(key); }
  void on_possible_duplicates() override;
  void accept(std::string&& key, node* x, bool was_held);
  bool accepts(const std::string& key, bool is_request);
  void report_start(singleton_progress::outcome start);
  void review();
  void review_singleton();
  void review_singleton_state();
  void review_keys(bool is_scan_due);
  void review_partitions(bool is_scan_due);
  void count_departing_singleton(bool is_departing);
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
  key_moves moves_{group_, placed_};
  /// The partitions of each owner at the last review.
  std::vector<std::vector<std::uint32_t>> partitions_by_host_;
  std::uint32_t keyless_sent_ = 0;
  singleton_progress singleton_;
  start_failures failures_;
  tick proven_at_ = 0;  ///< when the singleton's start has lasted; zero: there is none to prove
  std::uint32_t drained_ = 0;  ///< the number of other, drained nodes that run the group
  bool leaving_ = false, wrong_store_ = false;  ///< this node
  group_hold hold_ = group_hold::none;
  tick drained_at_ = 0;
  bool told_empty_ = false, is_singleton_departing_ = false;
  std::uint64_t order_ = 0;  ///< of the last message that was held or tracked
  std::unordered_map<std::string, key_queue> queues_;
  std::map<std::pair<tick, std::uint64_t>, known_queue*> retries_;  ///< one for each queue
  /// The waiting requests, by deadline and order.
  std::map<std::pair<tick, std::uint64_t>, known_queue*> deadlines_;
  host_wait held_{*group_.cell_};  ///< counts the one-way messages in `queues_`
  tick last_one_way_at_ = -placement::poll_ms;  ///< for a durable key, from another node
  tick scan_at_ = 0;  ///< when to look for actors that run on the wrong node; zero: never
  tick review_at_ = 0;  ///< when to look at the moves again; zero: never
  std::uint64_t listed_view_ = 0;  ///< the last one whose foreign keys were listed
  std::uint64_t recovered_view_ = 0;  ///< the last one in which checkpoints were looked for
  bool was_agreed_ = false, knew_hosts_ = false;  ///< at the last review
  std::minstd_rand random_;
  alarm alarm_;
};

}  // namespace coppice::detail
