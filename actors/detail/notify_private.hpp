// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/posted_call.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

/// Puts a notice into an actor's mailbox, whatever its limits. Any thread.
inline void push_notice(cell& to, notice* x) {
  if (to.push(x) == lane::outcome::put) return;
  // A mailbox may refuse everything while its actor starts.
  using owned = std::unique_ptr<node, void (*)(node*)>;
  incarnation_ref{to}.post([&to, refused = owned{x, x->type->destroy}]() mutable {
    refused->next = nullptr;
    to.handle_later(refused.release());
  });
}

/// Sends a `runtime_only` event to the current incarnation of an actor, or to its first one if it
/// has not started yet. The mailbox's limits do not apply, and no later incarnation gets the event.
/// Does nothing if the actor does not list the event. Any thread.
template <class E>
void notify(cell& to, E event) {
  if (!to.accepts(event_type_of<E>)) return;
  push_notice(to, new notice_node<E>{std::move(event), std::max(to.incarnation(), 1U)});
}

}  // namespace coppice::detail
