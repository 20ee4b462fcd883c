// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/posted_call.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

/// Sends a `runtime_only` event to the current incarnation of an actor, or to its first one if it
/// has not started yet. The mailbox's limits do not apply, and no later incarnation gets the event.
/// Does nothing if the actor does not list the event. Any thread.
template <class E>
void notify(cell& to, E event) {
  if (!to.accepts(event_type_of<E>)) return;
  auto* const x = new notice_node<E>{std::move(event), std::max(to.incarnation(), 1U)};
  if (to.push(x) == lane::outcome::put) return;
  // A mailbox may refuse everything while its actor starts.
  incarnation_ref{to}.post([&to, refused = std::unique_ptr<notice_node<E>>{x}]() mutable {
    refused->next = nullptr;
    to.handle_later(refused.release());
  });
}

}  // namespace coppice::detail
