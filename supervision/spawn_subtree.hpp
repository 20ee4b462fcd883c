// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Owned subtrees: a supervision tree that an actor starts, and that ends with its incarnation. A
/// singleton, a keyed actor or a replica that owns one fails over as a whole tree.

#include <coppice/supervision/children.hpp>
#include <coppice/supervision/detail/owned_subtree.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <concepts>
#include <functional>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

namespace coppice {

/// Starts a supervisor as a permanent owned child of `parent`. Only the parent itself may call
/// this. See docs/concepts/children.md.
///
///     web_ = coppice::spawn_subtree(*this, "tree", [&](coppice::children& tree) {
///       tree.strategy(coppice::rest_for_one);
///       auto data = tree.add<database>("database");
///       return tree.add<web>("web", data);
///     }).value();
///
/// As with `children::subtree`, `build` runs at once and never again, and its result is returned.
/// The call does not wait for the start. The builder's refs work immediately, survive restarts
/// within the tree, and end with the parent's incarnation or at `stop_child(parent, id)`. If the
/// tree gives up more than 3 times in 5 s, the parent exits with `exhausted`.
///
/// Fails as `spawn_child` does. If `build` throws, nothing starts, and the exception propagates.
/// Adding a group, a queue, a topic, a channel, a registry or a mode throws `bad_result` with
/// `invalid`, because those must exist on every node.
template <std::derived_from<actor_base> Actor, std::invocable<children&> F>
result<std::remove_cvref_t<std::invoke_result_t<F&, children&>>> spawn_subtree(Actor& parent,
                                                                               std::string_view id,
                                                                               F&& build) {
  static_assert(
      !requires { typename Actor::durable_turns; },
      "coppice: a durable actor cannot spawn a subtree, because a rollback could not undo that: "
      "deliver a message to another actor, or use an activity");
  using built = std::remove_cvref_t<std::invoke_result_t<F&, children&>>;
  const auto spawn = [&](children::builder run) {
    if (detail::is_empty_function(build)) run = nullptr;
    return detail::owned_subtree::spawn(detail::cell_of::get(parent), id, run);
  };
  if constexpr (std::is_void_v<built>) {
    return spawn([&](children& tree) { std::invoke(build, tree); });
  } else {
    std::optional<built> made;
    const result<void> spawned =
        spawn([&](children& tree) { made.emplace(std::invoke(build, tree)); });
    if (!spawned) return spawned.error();
    // NOLINTNEXTLINE(bugprone-unchecked-optional-access): a spawn succeeds only after `build`
    return result<built>{std::move(*made)};
  }
}

}  // namespace coppice
