// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>

/// Tells an actor that its node is being drained, by `coppice drain` or because it stops.
///
///     class poller : public coppice::actor<coppice::draining, coppice::undrained> {
///      public:
///       poller() { follow_drain(*this); }
///       void on(const coppice::draining&);
///       void on(const coppice::undrained&);
///     };
namespace coppice {

struct draining {
  using runtime_only = void;
};
/// `coppice undrain` has ended the drain.
struct undrained {
  using runtime_only = void;
};

namespace detail {
void add_drain_follower(const actor_base& follower);
}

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

bool is_draining(const actor_base& self);

}  // namespace coppice
