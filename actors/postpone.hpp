// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Postponing messages.

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/postponable.hpp>

#include <concepts>

namespace coppice {

namespace detail {

template <class... Listed>
struct listed_events {
  template <class E>
  static constexpr bool contain = one_of<E, bare_t<Listed>...>;
};

}  // namespace detail

/// Lets messages wait until the actor is in a state to handle them.
///
///     void set_open(bool is_open) { coppice::postpone<button, set_code>(*this, is_open); }
///
/// While `on`, messages of the types `Es` wait, and other messages pass them. Released messages run
/// in their order of arrival, before newer ones. Their deadlines keep running.
///
/// Postponed messages have the limits of a mailbox, separately from the other messages, and `room`
/// waits while they exceed those. When the incarnation ends, they return to the mailbox's head.
/// Only the actor itself may call this. An isolated actor gets a `bad_result` with `invalid`.
template <class... Es, std::derived_from<actor_base> Actor>
void postpone(Actor& here, bool on) {
  static_assert(
      !requires { typename Actor::durable_turns; },
      "coppice: a durable actor cannot postpone messages, because a rollback could not undo that: "
      "reply with retry_later, or keep the work in its state");
  using listed = typename Actor::template events<detail::listed_events>;
  static_assert(sizeof...(Es) > 0 && (listed::template contain<Es> && ...),
                "coppice: postpone<Es...> takes one or more of the actor's own events");
  (static_cast<void>(detail::postponable<Es>::is_marked), ...);
  (detail::cell_of::get(here).postpone(detail::event_type_of<Es>, on), ...);
}

}  // namespace coppice
