// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>

namespace coppice {

/// The event that tells an actor that a drain of its node has begun. See `follow_drain`.
struct draining {
  using runtime_only = void;
};
/// The event that tells an actor that `coppice undrain` has ended the drain.
struct undrained {
  using runtime_only = void;
};

namespace detail {
void add_drain_follower(const actor_base& follower);
}

/// Tells an actor when its node is being drained, by `coppice drain` or because it stops.
///
///     class poller : public coppice::actor<coppice::draining, coppice::undrained> {
///      public:
///       poller() { follow_drain(*this); }
///       void on(const coppice::draining&);
///       void on(const coppice::undrained&);
///     };
///
/// This incarnation gets `draining` when a drain begins, or at once if one has begun, and
/// `undrained` if it lists that event. Both arrive even if its mailbox is full. The drain does not
/// wait for the actor. Further calls do nothing.
template <class... Es>
void follow_drain(const actor<Es...>& self) {
  static_assert(
      detail::one_of<draining, detail::bare_t<Es>...>,
      "coppice: an actor that follows drains must list coppice::draining among its events");
  detail::add_drain_follower(self);
}

/// Whether the actor's node is drained, or is being drained.
bool is_draining(const actor_base& self);

}  // namespace coppice
