// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include <coppice/actors/detail/admission_control.hpp>
#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/cell_diagnostics_private.hpp>
#include <coppice/actors/detail/cell_waits.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/held_messages_private.hpp>
#include <coppice/actors/detail/leftover_private.hpp>
#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/postponed_messages_private.hpp>
#include <coppice/actors/detail/relation_set_private.hpp>
#include <coppice/actors/detail/state_watcher.hpp>
#include <coppice/actors/detail/timer_queue.hpp>

#include <array>
#include <set>
#include <utility>

/// What the parts of the cell share: cell.cpp (mailbox and run loop), cell_turns.cpp (turns and
/// waits), cell_life.cpp (start to end of incarnation and address), cell_signals.cpp (control
/// events, timers, watches, links), cell_shedding.cpp (load shedding), cell_screening.cpp and
/// cell_holding.cpp (the quarantine), cell_tailing.cpp (`coppice tail`), cell_owning.cpp (owned
/// children), cell_ending.cpp (a stop), cell_moving.cpp (hand-overs), cell_cycles.cpp (cycles of
/// asks), cell_reserve.cpp (bursts), cell_room.cpp, cell_postponing.cpp and cell_starvation.cpp
/// (messages that wait), and cell_passes.cpp (the system list).
namespace coppice::detail {

inline constexpr std::uint32_t max_turns = 1'000;  // of an actor with interleaved events, at a time
inline constexpr std::size_t max_relations = 1'000'000;  // watches and links of one actor, each
inline constexpr std::uint8_t token_taken = 1,
                              stop_asked = 2;  // the marks of an incarnation's token

struct timer_node : node {
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }
  static void discard(node* x) noexcept { delete static_cast<timer_node*>(x); }
  static constexpr node_type type_record{&discard, nullptr, node_kind::timer};

  explicit timer_node(timer_key k) noexcept : node{nullptr, &type_record}, key(k) {}
  timer_key key;
};

/// Stands in a mailbox right before an event that is timed.
struct arrival_node : node {
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }
  static void discard(node* x) noexcept { delete static_cast<arrival_node*>(x); }
  static constexpr node_type type_record{&discard, nullptr, node_kind::arrival};

  explicit arrival_node(std::chrono::steady_clock::time_point t) noexcept
      : node{nullptr, &type_record}, at(t) {}
  std::chrono::steady_clock::time_point at;
  bool sampled = true;  ///< false: it serves `max_wait` only, and not the metric
};

/// A list of nodes, first in first out.
struct node_queue {
  node* first = nullptr;
  node* last = nullptr;

  void append(node* chain) noexcept {
    if (!chain) return;
    (last ? last->next : first) = chain;
    for (last = chain; last->next;) last = last->next;
  }
  node* pop() noexcept {
    node* x = first;
    if (x && !(first = x->next)) last = nullptr;
    return x;
  }
};

/// The load shedding of a mailbox. Senders use it too.
struct mailbox_shedding {
  mailbox_shedding(cell& receiver, tick max_wait) noexcept
      : admission(receiver, max_wait, request_source::actors) {}

  std::mutex mutex;
  admission_control admission;
  std::uint32_t arrivals = 0;
  tick next_sweep = 0;  ///< for requests beyond `max_wait`; zero: none is scheduled
  wake_handle wake;  ///< for `next_sweep`
};

/// The messages to itself that an actor may have beyond its mailbox's capacity.
inline constexpr std::uint32_t own_message_reserve = 1'000;

/// The work of one incarnation that waits for the end of a quarantine.
struct held_work {
  /// The indexes of `lists`. A suspended handler may be waiting for an interleaved message, so
  /// those wait for no others.
  static constexpr std::uint32_t ordered = 0, interleaved = 1;
  /// A `timer_node` whose key names no timer gives the list `key.slot` a turn.
  static bool is_turn(timer_key key) noexcept { return key.generation == 0; }

  explicit held_work(held_messages::limits most)
      : lists{held_messages{most, held_messages::keep_order_ms}, held_messages{most, 0}} {}

  std::array<held_messages, 2> lists;
  std::array<bool, 2> has_turn{};  ///< by list: its `timer_node` is in the mailbox
  std::vector<timer_key> timers;  ///< they count as fired, so they can still be cancelled
  std::vector<node*> notices;  ///< those with a hash, which belong to this incarnation
  std::set<std::pair<std::uint32_t, std::uint32_t>> rechecked_timers;  ///< at the last check
  tick timers_since = 0;  ///< when the newest of them was first refused; zero: none was
  waiting keeps_busy;  ///< pending while `is_busy`, so that no group removes the actor
  bool is_busy = false;
  tick recheck_at = 0;  ///< zero: no check is scheduled
  tick next_delay_warning = 0, next_drop_warning = 0;
};

/// A message whose wait behind interleaved turns is being timed.
struct blocked_message {
  const node* message = nullptr;  ///< only for comparison; null: the oldest ordinary one
  tick check_at = 0, next_warning = 0;
  std::uint64_t handled = 0;  ///< the actor's count when the timing began
};

/// Consecutive passes through the system list. All zero once the list has been empty.
struct system_passes {
  node* rest = nullptr;  ///< of a pass that has yielded
  std::uint32_t before_yield = 0;  ///< the messages that this pass has handled; 0: none has yielded
  std::uint32_t streak = 0;  ///< system messages that have gone ahead of the mailbox
  std::uint32_t overdue = 0;  ///< the oldest messages of the mailbox, which go before the next pass
  bool has_made_way = false;  ///< this pass has given up a slice or steps for other actors
  tick overdue_until = 0;
};

/// Like `add_asker_to_chain`, but leaves the request as it is if the chain is too long.
bool try_add_asker_to_chain(request& x);

/// Whether a caller of `r` can tell exactly if it still waits; see `control::refuse_cycles`.
bool decides_cycle_itself(const cell& who, const request& r) noexcept;

/// What few cells need; made on first use.
struct extras : pool_allocated {
  timer_queue timers;
  wait_shelves waits;  ///< beyond the cell's own list
  relation_set watchers, watching, links;
  exit_reason stop_reason;
  exit_reason last_exit;  ///< see `cell::remember_exit`
  tick stop_until = 0;  ///< zero: no deadline
  tick asks_until = 0;  ///< see `cell::stop_after_asks`; zero: the stop does not wait for asks
  /// The cell's second clock entry. One of the two falls due at `cell::wake_at_`, and the other at
  /// `later_wake_at`, unless that is zero.
  wake_handle second_wake;
  tick later_wake_at = 0;
  bool is_second_wake_next = false;
  bool counts_lost_continuations = false;
  /// Of destroyed turns, settled when the object is gone. Before the first start, the signals of
  /// `defer_until_start`.
  node* envelopes = nullptr;
  system_passes passes;
  /// When the time of a stop that lets mailboxes finish is over. Zero: there is no such stop.
  tick stop_due = 0;
  std::uint32_t failed_requests = 0;  ///< its own, whose replies it could not wait for
  std::uint32_t stop_credit = 0;  ///< the number of the credit behind which a stop waits
  std::shared_ptr<work_tracker> tracker;  ///< set before `cell::has_tracker`, and kept
  std::atomic<std::uint64_t> ticks{0};  ///< of periodic timers, among the handled messages
  std::vector<timer_key> held_ticks;
  std::vector<std::uint32_t> delayed_continuations;  ///< by `seq`; see `cell::waits_for_turn`
  bool runs_delayed_continuations = false;  ///< a stop waits for the last of them
  std::unique_ptr<leftover> left;
  node_queue interleaved;  ///< held events that may be handled while a turn waits
  /// The held events have been looked through for such, or for those that delay a stop.
  bool partitioned = false;
  bool was_start_refused = false;  ///< the last start, by the quarantine
  bool was_starting = false;  ///< when it began to wait for its children
  bool is_wait_timed = false;  ///< see `blocked`
  std::unique_ptr<mailbox_shedding> shedding;  ///< set before the first `cell::sheds`, and kept
  std::unique_ptr<held_work> held;
  std::unique_ptr<attachment> attachments;
  std::unique_ptr<cell_diagnostics> diagnostics;  ///< set before `has_diagnostics_`, and kept
  std::unique_ptr<ownership> owned;  ///< set before `cell::has_ownership`, and kept
  std::unique_ptr<postponed_messages> postponed;  ///< set before `cell::has_postponed`, and kept
  std::unique_ptr<reserve_share> postponed_reserve;  ///< likewise
  std::unique_ptr<blocked_message> blocked;

  node* pop_interleaved() noexcept {
    node* const x = interleaved.pop();
    if (is_wait_timed && x && x == blocked->message) is_wait_timed = false;
    return x;
  }
};

/// Whether the current incarnation has spawned a child.
inline bool cell::is_owner() const noexcept {
  return extras_ && extras_->owned && extras_->owned->is_open.load(std::memory_order_relaxed);
}

/// A parent that learns of a child's end through a failed request must not find that child again.
inline void cell::mark_leaving() noexcept {
  if (is_owned_ && ends_with_incarnation() && !is_leaving())
    marks_.fetch_or(leaves, std::memory_order_relaxed);
}

inline state_watcher* cell::find_watcher() const noexcept {
  return factory_->place ? factory_->place(factory())->watcher : nullptr;
}

inline void cell::begin_closing() noexcept {
  if (!closing_) mark_leaving();
  closing_ = true;
  if (extras_) extras_->partitioned = false;
}

inline waiting* cell::find_wait(std::uint32_t seq) const noexcept {
  waiting* w = extras_ ? extras_->waits.find(seq) : nullptr;
  if (!w) w = waiting_;
  while (w && w->seq != seq) w = w->next;
  return w;
}

/// Null: `t` is null, or answers no request.
inline const request* request_of(const turn* t) noexcept {
  return t && t->envelope && t->envelope->type->kind == node_kind::request
             ? static_cast<const request*>(t->envelope)
             : nullptr;
}

inline std::uint32_t cell::open_turns() const noexcept { return turns_ ? turns_->open : 0; }

/// What a handler would get for `x`. Null: nothing, as for a cancelled timer.
inline const event_type* cell::event_in(const node& x) const noexcept {
  if (x.type->kind != node_kind::timer) return x.type->event;
  const timer_key key = static_cast<const timer_node&>(x).key;
  return held_work::is_turn(key) ? nullptr : extras_->timers.event_of(key);
}

/// The delivery that this thread has begun last. A handler with a reply slot has given up its
/// envelope by the time it throws, so the envelope cannot tell whether it was a delivery.
struct begun_delivery {
  const core* home = nullptr;
  std::uint64_t receiver = 0;  ///< its `number`
  std::uint64_t message = 0;  ///< the receiver's `handled` while the handler runs

  bool is_running_in(const cell& x) const noexcept {
    return home == &x.home() && receiver == x.number() && message == x.handled();
  }
};
inline thread_local constinit begun_delivery last_delivery{};
/// The same for any request that is `for_delivery`, and for its continuations.
inline thread_local constinit begun_delivery last_work_for_delivery{};

inline bool cell::works_for_delivery() const noexcept {
  if (!turn_) return last_work_for_delivery.is_running_in(*this) && is_of_application_;
  const request* const r = request_of(turn_);
  return r && r->for_delivery && is_of_application_;
}

/// Offers each waiting message to `take`, which returns whether it owns the message from now on.
/// It also gets the message's arrival, if that was timed, and the number of messages that stay
/// ahead of it.
template <class Take>
void cell::remove_messages(Take take) noexcept {
  std::uint32_t ahead = 0;
  const auto filter = [&](node* first) {
    node_queue stay;
    arrival_node* arrival = nullptr;
    while (first) {
      node* const x = std::exchange(first, first->next);
      x->next = nullptr;
      if (x->type->kind == node_kind::arrival) {
        arrival = static_cast<arrival_node*>(x);
        continue;
      }
      const std::uint32_t weight = weight_of(*x);
      if (x->type->counted() && take(x, arrival, ahead)) {
        lane_.consumed(1);
        take_off(weight);
        if (arrival) destroy(arrival);
      } else {
        ahead += x->type->counted();
        stay.append(arrival);
        stay.append(x);
      }
      arrival = nullptr;
    }
    return stay;
  };
  if (!lane_.empty()) append(lane_.take());
  if (extras_) extras_->interleaved = filter(extras_->interleaved.first);
  if (extras_) extras_->passes.overdue = 0;
  const node_queue held = filter(held_first_);
  held_first_ = held.first;
  held_last_ = held.last;
  settle_reserve();
}

/// Offers each postponed message and credit to `take`, which returns whether it owns it from now
/// on.
template <class Take>
void cell::remove_postponed(Take take) noexcept {
  if (!extras_ || !extras_->postponed) return;
  extras_->postponed->remove_if(take);
  extras_->postponed_reserve->settle(extras_->postponed->counted(), capacity_);
}

template <class Take>
void cell::remove_requests(Take take) noexcept {
  remove_messages([&](node* x, arrival_node* arrival, std::uint32_t ahead) {
    return x->type->kind == node_kind::request && take(static_cast<request*>(x), arrival, ahead);
  });
}

/// The same for all requests that wait, including postponed ones.
template <class Take>
void cell::remove_waiting_requests(Take take) noexcept {
  const auto take_request = [&take](node* x) {
    return x->type->kind == node_kind::request && take(static_cast<request*>(x));
  };
  remove_postponed(take_request);
  remove_messages([&](node* x, const arrival_node*, std::uint32_t) { return take_request(x); });
}

/// A sender that follows its message, as a socket does, has only one in flight. Dropping that would
/// free little and end its stream.
inline bool is_paced(const node& x) noexcept { return x.type->on_postponed != nullptr; }

}  // namespace coppice::detail
