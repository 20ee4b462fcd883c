// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/event.hpp>

/// The events that a program has code to postpone. A keyed group must track a request from the
/// start to route it again, and does not pay for that with other events.
namespace coppice::detail {

/// Returns true. Any thread, also before `main`.
bool mark_postponable(const event_type& event) noexcept;
/// Also true for the few other events whose hashes collide.
bool is_postponable(const event_type& event) noexcept;

/// Each binary that names `is_marked` marks the event while it is loaded.
template <class E>
struct postponable {
  static const bool is_marked;
};
template <class E>
const bool postponable<E>::is_marked = mark_postponable(event_type_of<E>);

}  // namespace coppice::detail
