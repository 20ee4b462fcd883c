// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/workload_private.hpp>

#include <atomic>
#include <cstdint>
#include <memory>

namespace coppice::detail {

/// The owned children of one address, as cells see them. `supervision/owned/` implements it. It is
/// created with the first child, and lives as long as the owner's cell, so any thread that holds
/// that cell may use it. See docs/internals/children.md.
class ownership {
 public:
  ownership() = default;
  ownership(const ownership&) = delete;
  ownership& operator=(const ownership&) = delete;
  virtual ~ownership() = default;

  /// On the child's thread. Returns whether the child is removed, so that its address must end.
  virtual bool on_report(cell& child, report_kind kind, exit_reason why) noexcept = 0;
  /// On the thread of the owner or of a child: a deadline may have passed.
  virtual void on_wake(tick now) noexcept = 0;
  /// On the owner's thread: stops or kills the children. False: some remain, and the owner will get
  /// a `control::report`, at which it calls this again.
  virtual bool end_children(bool kills) noexcept = 0;

  /// The current incarnation has spawned a child, and `end_children` has not returned true yet.
  std::atomic<bool> is_open{false};
  std::atomic<std::uint32_t> size{0};  ///< the number of children
  /// Shared by all owners below one actor of a group, and constant. Null outside groups.
  std::shared_ptr<work_tracker> busy;
  /// Only for the owner: its `handled` at the last spawn, unless it has awaited something since,
  /// and the `cell::number` of the first child of that handler.
  static constexpr std::uint64_t no_message = ~std::uint64_t{0};
  std::uint64_t spawning_message = no_message, first_of_handler = 0;
};

/// The actor whose end takes `x` along: the parent of `x` if that is an owned child, or else of the
/// owned subtree that contains it. Null: there is none. Also for signal handlers.
inline cell* nearest_owner(const cell& x) noexcept {
  const cell* child = &x;
  while (child && !child->is_owned()) child = child->parent();
  return child ? child->parent() : nullptr;
}
/// `x` must be tracked.
inline work_tracker& tracker_of(const cell& x) noexcept {
  return *nearest_owner(x)->find_ownership()->busy;
}

/// Whether `x`, which may be null, is a descendant of `owner`, also through an owned subtree.
bool is_owned_by(const cell* x, const cell& owner) noexcept;
/// Whether a descendant of `owner` cannot finish its turn, and hence stop, until `x` is answered.
bool blocks_descendant(const node& x, const cell& owner) noexcept;
/// Whether `actor` cannot stop until `x` is answered: a descendant waits for it, or a turn of the
/// actor does that could interleave it. A group must not hold such a request for a successor.
bool is_callback(const node& x, const cell& actor) noexcept;

/// The highest ancestor that owns `x`, or else `x` itself. Owned children and subtrees can be
/// countless and have any names, so their failures and metrics are attributed to it. Also for
/// signal handlers.
template <class Cell>
Cell& topmost_owner(Cell& x) noexcept {
  Cell* top = &x;
  while (Cell* const owner = nearest_owner(*top)) top = owner;
  return *top;
}

}  // namespace coppice::detail
