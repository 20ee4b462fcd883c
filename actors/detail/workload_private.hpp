// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <cstdint>
#include <mutex>
#include <unordered_map>
#include <vector>

/// The one definition of "busy" and "waiting" for everything that stops an actor of a group:
/// passivation, eviction, moves, shrinking pools and drains. See docs/internals/children.md.
namespace coppice::detail {

/// What one or more actors have to do. A pending timer is not work.
struct activity {
  bool has_messages = false;  ///< in the mailbox
  bool has_postponed = false;
  bool is_active = false;  ///< it runs, is about to, or awaits something

  /// Postponed messages do not count, because the actor makes no progress with them.
  bool is_busy() const noexcept { return has_messages || is_active; }
  bool is_empty() const noexcept { return !is_busy() && !has_postponed; }
};

/// A supervisor waits for the deadline of a child's start even after that child has started.
inline bool counts_waits(const cell& actor) noexcept { return !actor.type().child_report; }

/// An actor and its descendants are one unit of work.
struct workload {
  activity own, descendants;
  /// Descendants owe replies to requests that the actor has delegated, and the last of those was
  /// delegated or answered within its `shutdown` time. An idle descendant may hold one in a slot.
  bool has_delegated = false;
  /// A descendant is starting, or works on a message from another actor.
  bool has_passed_on = false;

  bool is_busy() const noexcept { return own.is_busy() || descendants.is_busy() || has_delegated; }
  bool has_messages() const noexcept { return own.has_messages || descendants.has_messages; }
  bool has_postponed() const noexcept { return own.has_postponed || descendants.has_postponed; }
};

/// Any thread; both are momentary. The descendants count only for an actor of a group, and idle
/// ones add nothing to the cost.
activity activity_of(const cell& actor) noexcept;
workload workload_of(const cell& actor) noexcept;

/// For an actor that only finishes its mailbox before a stop, which then waits for the open turns.
/// The stop would overtake what those turns send to descendants, so they get a moment first.
class mailbox_drain {
 public:
  static constexpr tick last_turns_ms = 1'000;

  /// May be called for several actors that stop together.
  bool is_finished(const cell& actor) noexcept;

 private:
  tick turns_until_ = 0;
};

/// The descendants of one actor of a group whose `activity` is not empty. Thread-safe.
///
/// A descendant's *input* is its start, and the messages from other actors. One that stays in one
/// handler, or waits for one continuation, may be in an endless loop. It stops counting as busy
/// after a time, which is longer if it has input, and lasts at least until its requests' deadlines.
class busy_descendants {
 public:
  static constexpr tick max_input_handler_ms = 300'000, max_own_handler_ms = 60'000;

  struct selection {
    std::vector<cell_ptr> actors;
    std::uint64_t last_input = 0;  ///< of any descendant
  };

  /// Before a start. Only a child's first start counts as input.
  void on_spawn(cell& child);
  /// Lists or removes `x`, according to its activity.
  void update(cell& x);
  /// These enclose a push, so that the receiver is listed before the sender can become idle.
  void begin_push(cell& to, const node& x);
  void end_push(cell& to, bool is_accepted, bool is_own);

  void describe(workload& into);
  bool is_busy(cell& x);
  /// The busy ones whose last input has at least this number. Inputs are numbered from 1.
  selection with_input_from(std::uint64_t number);

 private:
  struct entry {
    std::uint32_t pushes = 0;  ///< in progress
    std::uint64_t last_input = 0;
    std::uint64_t input_until = 0;  ///< the value of `cell::handled` while it handles that input
    std::uint64_t handled = 0;
    tick handled_at = 0;  ///< since when `handled` has had its value
    tick replies_due = 0;
    bool is_newest_own = false;  ///< the last message in its mailbox is from itself
    bool was_spawned = false;  ///< it was listed by `on_spawn`
  };

  // These need the mutex.
  entry& entry_of(cell& x);
  static bool has_work(const cell& x, bool was_spawned) noexcept;
  static bool has_waiting_input(const cell& x, const entry& e) noexcept;
  static bool has_input(const cell& x, const entry& e) noexcept;
  static bool is_stuck(const cell& x, const entry& e) noexcept;

  std::mutex mutex_;
  std::unordered_map<cell*, entry> all_;  ///< a cell is removed when it ends
  std::uint64_t inputs_ = 0;
};

}  // namespace coppice::detail
