// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/replicas.hpp>
#include <coppice/supervision/groups/pending_asks_private.hpp>

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

/// Asks in flight from a group to the actors that answer them.
namespace coppice::detail {

using moment = std::chrono::steady_clock::time_point;

/// What a group and the asks that it has passed on know of each other.
struct group_ledger {
  group_ledger(cell* x, std::uint32_t copies) : group(x), in_hand(copies + most_places) {}

  /// An ask that had come back from a lost node has been answered.
  void note_detour(moment came_back) noexcept;
  /// What is known of those.
  void describe(group_state& to);

  const cell_ptr group;
  std::vector<std::atomic<std::uint32_t>> in_hand;  ///< asks, by copy; behind those by node
  std::atomic<std::uint32_t> for_others{0};  ///< those of them that are of other nodes
  std::atomic<bool> awaited{false};  ///< the group is to hear of the next answer

  std::mutex guard;  ///< of what follows
  group_failover last{};
  moment last_began{};
  std::uint64_t detours = 0;
};

/// An ask that has not been answered.
struct open_ask {
  request* what = nullptr;
  std::uint32_t losses = 0;  ///< nodes that were lost with it in hand
  moment came_back{};  ///< from the first of them; never: that is zero
  std::shared_ptr<pending_ask> call{};  ///< of an ask for a key
};

/// Nobody is asked any more. One that may have been executed is answered `disconnected` instead.
void give_up(open_ask x, errc code, cause_ptr because) noexcept;

/// Tells a group that a copy has answered which it waits for; or what has come back from whom.
struct group_news final : control_node {
  group_news(open_ask x, std::size_t whence) noexcept
      : control_node{control::report}, returned(std::move(x)), from_place(whence) {
    type = &type_record;
  }
  /// Nobody has taken it out: the group has ended.
  ~group_news();
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }
  static void discard(node* x) noexcept { delete static_cast<group_news*>(x); }
  static const node_type type_record;

  open_ask returned;
  const std::size_t from_place;
};

/// Goes with an ask in its asker's place, to a copy or to the group of another node. `place`: in
/// `group_ledger::in_hand`. `twice`: the receiver can tell if it has executed it already.
void begin_forwarding(const open_ask& x, std::shared_ptr<group_ledger> with, std::size_t place,
                      bool twice = false);

}  // namespace coppice::detail
