// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Committing in the middle of a durable actor's handler.

#include <coppice/runtime/durable/durable.hpp>

namespace coppice {

/// Commits the handler's changes so far and releases its sends, even if the rest of the handler
/// fails. After a failure, the event is handled again from the start, with the committed state.
///
///     auto committed = commit(*this);
///     co_await committed;
template <class State, class... Es>
task<> commit(durable<State, Es...>& self) {
  return detail::durable_turns::persister_of(self).save();
}

}  // namespace coppice
