// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/replicas.hpp>
#include <coppice/supervision/groups/pending_asks_private.hpp>
#include <coppice/supervision/groups/reply_history_private.hpp>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

/// Requests in flight from a group to the actors that answer them.
namespace coppice::detail {

using moment = std::chrono::steady_clock::time_point;

/// State shared by a group and the requests that it has forwarded.
struct group_ledger {
  group_ledger(cell* x, std::uint32_t copies, bool has_history = false)
      : group(x),
        in_hand(copies + max_nodes_per_group),
        shed_at(in_hand.size()),
        history(has_history ? in_hand.size() : 0) {}

  /// Records the reply to a request that had come back from a lost node.
  void record_failover(moment came_back) noexcept;
  /// One that sheds keeps few requests in flight, and would otherwise seem the least busy.
  bool is_shedding(std::size_t place) const noexcept {
    return shed_at[place].load(std::memory_order_relaxed) != 0 && in_hand[place] > 0;
  }
  /// Fills in the failover statistics.
  void describe(group_state& to);

  const cell_ptr group;
  std::vector<std::atomic<std::uint32_t>> in_hand;  ///< requests per replica, then per remote node
  /// Likewise: when it last answered, if that was with a request that it had no time for; else
  /// zero.
  std::vector<std::atomic<tick>> shed_at;
  std::vector<reply_history> history;  ///< likewise; only for replicas in a cluster
  std::atomic<std::uint32_t> for_others{0};  ///< how many requests in flight came from other nodes
  std::atomic<std::uint32_t> one_way{0};  ///< the `one_way_request`s that await their answers
  std::atomic<bool> awaited{false};  ///< the next reply must notify the group

  std::mutex mutex;  ///< protects the members below
  group_failover last{};
  moment last_began{};
  std::uint64_t failover_retries = 0;
};

/// A request that has not been answered yet.
struct routed_request {
  request* what = nullptr;
  std::uint32_t losses = 0;  ///< nodes that were lost while it was in flight there
  moment came_back{};  ///< when it first returned from a lost node; zero: never
  std::shared_ptr<pending_ask> call{};  ///< only for a keyed request
  std::uint32_t recalls = 0;  ///< nodes that were bypassed while it was in flight there
  std::shared_ptr<recalled_attempt> first_attempt{};  ///< on the first of those

  /// It has left a node that may have executed it. The recall of a delivery from a replica does not
  /// count, because a refusal would then use an attempt.
  bool is_retry() const noexcept;
  /// A one-way message no longer counts as passed on, so giving it up makes it a dead letter.
  void forget_arrival() const noexcept;
};

/// Wraps a one-way message. If the request fails for good, the message becomes a dead letter.
request* make_one_way_request(node* event, std::shared_ptr<group_ledger> ledger);

/// Fails the request without further retries. If it may have been executed, `disconnected` replaces
/// any code other than `timeout`.
void give_up(routed_request x, errc code, cause_ptr because) noexcept;

/// Notifies a group of a reply that it waits for, or returns an unanswered request to it.
struct group_news final : control_node {
  group_news(routed_request x, std::size_t whence) noexcept
      : control_node{control::report}, returned(std::move(x)), from_place(whence) {
    type = &type_record;
  }
  /// Fails a request that the group did not take back, because the group has ended.
  ~group_news();
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }
  static void discard(node* x) noexcept { delete static_cast<group_news*>(x); }
  static const node_type type_record;

  routed_request returned;
  const std::size_t from_place;
};

/// Intercepts the reply to a request that goes to a replica or to another node's group. `place`: an
/// index into `group_ledger::in_hand`. `twice`: the receiver detects duplicates.
void begin_forwarding(const routed_request& x, std::shared_ptr<group_ledger> with,
                      std::size_t place, bool twice = false);

}  // namespace coppice::detail
