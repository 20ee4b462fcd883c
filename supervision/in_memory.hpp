// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Actors whose state is in memory, and follows them from node to node.

#include <coppice/supervision/children.hpp>
#include <coppice/supervision/groups/detail/memory_turns.hpp>

#include <chrono>
#include <cstdint>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

namespace coppice {

/// The base class of an actor whose state survives joins, drains and rolling restarts without a
/// store. A crash or a lost node loses the state, unless the group has a `checkpoint`. `State` is a
/// default-constructible aggregate that can be encoded, and `Es` are the events that the actor
/// handles. Add it as a keyed actor or a singleton. See docs/concepts/in-memory.md.
///
///     struct room_state { std::vector<std::string> lines; };
///     class room : public coppice::in_memory<room_state, post> {
///      public:
///       void on(const post& p) { change().lines.push_back(p.text); }
///     };
///     ...
///     auto rooms = top.keyed<room>({.id = "rooms", .checkpoint = 1s});
///
/// The state is there from `started()` on. The timers that handlers have set travel with it. All
/// other members, and the actor's children, end with the actor, so `started()` creates them.
template <class State, class... Es>
class in_memory : public actor<Es...> {
  static_assert(std::is_default_constructible_v<State> && std::is_aggregate_v<State>,
                "coppice: an in_memory actor's state must be a default-constructible aggregate");

 public:
  /// Marks the class as an in-memory actor for the runtime. Programs do not use it.
  using memory_turns = detail::memory_turns;

 protected:
  using milliseconds = actor_base::milliseconds;
  using timer = actor_base::timer;

  in_memory() : keeper_(*this->cell_, &state_) { static_assert(detail::checked_members<State>()); }

  /// Returns the state for reading.
  const State& state() const noexcept { return state_; }
  /// Returns the state for modification. Use the reference only until the handler, hook or
  /// continuation ends, or until `erase`. From the first call on, the actor is not passivated until
  /// `erase`.
  State& change() {
    keeper_.on_change();
    return state_;
  }
  /// Resets the state to its default value, and deletes its checkpoint. Timers keep running.
  void erase() {
    state_ = State{};
    keeper_.on_erase();
  }
  /// This actor's key in its group.
  const std::string& key() const noexcept { return keeper_.key(); }
  /// How often the state has been restored from a checkpoint. After a restore it may lack changes
  /// that clients have already seen.
  std::uint64_t recoveries() const noexcept { return keeper_.recoveries(); }

  /// See `actor::send_after`. The event needs a `name`, because the timer may travel.
  template <class E>
  timer send_after(milliseconds delay, E event) {
    return send_after({}, delay, std::move(event));
  }
  /// The same under a name. A timer that has travelled replaces one of the same name.
  template <class E>
  timer send_after(std::string_view name, milliseconds delay, E event) {
    static_assert(detail::checked_timer_event<E>());
    return actor<Es...>::send_after(name, delay, std::move(event));
  }
  /// See `actor::send_every`. The event needs a `name`, because the timer may travel.
  template <class E>
  timer send_every(milliseconds period, E event) {
    return send_every({}, period, std::move(event));
  }
  /// The same under a name.
  template <class E>
  timer send_every(std::string_view name, milliseconds period, E event) {
    static_assert(detail::checked_timer_event<E>());
    return actor<Es...>::send_every(name, period, std::move(event));
  }

 private:
  friend struct detail::memory_turns;

  State state_{};
  detail::memory_keeper keeper_;  ///< after the state, which its destructor passes on
};

}  // namespace coppice
