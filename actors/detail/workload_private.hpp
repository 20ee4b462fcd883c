// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <atomic>
#include <cstdint>
#include <mutex>
#include <set>
#include <string_view>
#include <unordered_map>

/// The one definition of "busy" for everything that stops an actor of a group: passivation,
/// eviction, moves, shrinking pools and drains. See docs/internals/children.md.
namespace coppice::detail {

/// The first reason for which an actor is busy. A pending timer is not work.
enum class workload : std::uint8_t { none, messages, postponed, turn, reply, descendants };

/// For operators, such as "has postponed messages".
std::string_view name(workload work) noexcept;

/// Any thread; both are momentary. Only `workload_of` includes the requests in slots and the
/// descendants, and only for an actor of a group. Idle descendants add nothing to its cost.
workload own_workload_of(const cell& actor) noexcept;
workload workload_of(const cell& actor) noexcept;
inline bool is_busy(const cell& actor) noexcept { return workload_of(actor) != workload::none; }

/// For one actor of a group: which of its descendants are busy, and which requests it or they hold
/// in reply slots. Thread-safe.
class work_tracker {
 public:
  struct slot {
    std::multiset<tick>* of = nullptr;
    std::multiset<tick>::const_iterator deadline;
  };

  /// Before a child's start.
  void on_spawn(cell& child);
  /// Lists or removes `x`, according to its own workload.
  void update(cell& x);
  /// These enclose a push, so that the receiver is listed before the sender can become idle.
  void begin_push(cell& to);
  void end_push(cell& to);

  /// `is_own`: the actor itself holds it.
  slot open_slot(tick deadline, bool is_own);
  void close_slot(slot answered);
  /// Whether a request in any slot still has time.
  bool owes_reply(tick now);
  /// `reply`, `descendants` or `none`.
  workload work(tick now);

  /// A message to a descendant, or a request in a slot, has ended unanswered.
  void note_loss() noexcept { ++losses_; }
  /// How many have, since the last call.
  std::uint32_t take_losses() noexcept { return losses_.exchange(0); }

 private:
  struct entry {
    std::uint32_t pushes = 0;  ///< in progress
    bool was_spawned = false;  ///< it was listed by `on_spawn`
  };

  static bool has_time(const std::multiset<tick>& slots, tick now) noexcept {
    return !slots.empty() && *slots.rbegin() > now;
  }
  static bool has_work(const cell& x, bool was_spawned) noexcept;

  std::mutex mutex_;
  std::unordered_map<cell*, entry> busy_;  ///< a cell is removed when it ends
  std::multiset<tick> own_slots_, other_slots_;  ///< their deadlines
  std::atomic<std::uint32_t> losses_{0};
};

}  // namespace coppice::detail
