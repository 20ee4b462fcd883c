// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Owned children: actors that another actor starts, and that end with its incarnation.
///
/// The children stop after the parent's `stopping`, and before its destructor. Only the parent
/// itself may call these functions. See docs/concepts/children.md.

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/supervision/calls.hpp>

#include <chrono>
#include <concepts>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

namespace coppice {

/// The options of an owned child. The fields mean the same as those of `child_options`.
struct spawn_child_options {
  std::optional<std::string> id{};  ///< none: the next free number
  /// Any other child restarts alone, 3 times in 5 s or by its `backoff`. Beyond that, the parent
  /// exits with `exhausted`.
  coppice::restart restart = temporary;
  coppice::shutdown shutdown = child_options{}.shutdown;
  std::chrono::milliseconds start_deadline = child_options{}.start_deadline;
  std::uint32_t capacity = child_options{}.capacity;
  bool own_thread = false;
  retry_options backoff = no_backoff;
  bool park = false;
  coppice::overflow overflow = child_options{}.overflow;
  std::uint64_t mailbox_bytes = 0;
};

namespace detail {

result<cell_ptr> spawn_owned(cell& parent, const spawn_child_options& options,
                             const actor_type& type, factory_ref made_by);
cell_ptr find_owned(const cell& parent, std::string_view id, const actor_type& type);
std::vector<cell_ptr> all_owned(const cell& parent, const actor_type& type);

}  // namespace detail

/// Starts an owned child: an actor that ends with this incarnation of `parent`. Only the parent
/// itself may call this. See docs/concepts/children.md.
///
///     coppice::result<sensor::address> on(const track& t) {
///       if (auto known = coppice::find_child<sensor>(*this, t.id)) return known;
///       return coppice::spawn_child<sensor>(*this, {.id = t.id}, calibration_);
///     }
///
/// The child is constructed from copies of `arguments`, and the call does not wait for it. Its ref
/// works immediately, and a failed start counts as a crash of the child. Fails with:
///
/// - `invalid` for bad options, or if `parent` is isolated;
/// - `already_started` if another child has the id;
/// - `limit` beyond 1,000,000 children, 1,000 levels or a path of 4,096 bytes;
/// - `stopped` once the parent's `stopping` has begun.
template <class T, std::derived_from<actor_base> Actor, class... As>
result<typename T::address> spawn_child(Actor& parent, const spawn_child_options& options,
                                        As&&... arguments) {
  static_assert(
      !requires { typename Actor::durable_turns; },
      "coppice: a durable actor cannot spawn a child, because a rollback could not undo that: "
      "deliver a message to another actor, or use an activity");
  static_assert(
      !requires { typename T::durable_turns; },
      "coppice: a durable actor cannot be an owned child: add it with children::keyed");
  detail::factory<T, std::decay_t<As>...> factory{{std::forward<As>(arguments)...}};
  const result<detail::cell_ptr> made =
      detail::spawn_owned(detail::cell_of::get(parent), options, detail::actor_type_of<T>,
                          {&detail::factory_type_of<T, std::decay_t<As>...>, &factory});
  if (!made) return made.error();
  return detail_ref::make<typename T::address>(made->get());
}

/// The ref of the owned child with this id. Empty if there is no such child. Throws `bad_result`
/// if it has another class.
template <class T>
typename T::address find_child(const actor_base& parent, std::string_view id) {
  return detail_ref::make<typename T::address>(
      detail::find_owned(detail::cell_of::get(parent), id, detail::actor_type_of<T>).get());
}

/// All children of the class `T`, sorted by the text of their ids.
template <class T>
std::vector<std::pair<std::string, typename T::address>> children_of(const actor_base& parent) {
  const std::vector<detail::cell_ptr> cells =
      detail::all_owned(detail::cell_of::get(parent), detail::actor_type_of<T>);
  std::vector<std::pair<std::string, typename T::address>> all;
  all.reserve(cells.size());
  for (const detail::cell_ptr& child : cells)
    all.emplace_back(child->id(), detail_ref::make<typename T::address>(child.get()));
  return all;
}

/// Stops a child after its current turns, without waiting for it. Its id is free at once, and a
/// successor starts when the child has ended. False: there is no such child.
bool stop_child(actor_base& parent, std::string_view id);

}  // namespace coppice
