// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <cstddef>
#include <cstdint>

namespace coppice::detail {

/// Tells a singleton's group about the start of a subtree that the singleton owns. See
/// `singleton_progress`.
struct subtree_news final : control_node {
  enum class stage : std::uint8_t {
    awaited,  ///< a subtree's supervisor is about to start
    failed,  ///< it could not
    missing,  ///< an actor in it has a backoff, and could not start
    gave_up,  ///< the supervisor has run, and has exhausted its restarts
    settled,  ///< either has started, or is gone
  };

  subtree_news(cell& owner, std::uint64_t subject, stage reached) noexcept
      : control_node{control::report}, number(subject), now(reached) {
    type = &type_record;
    from = cell_ptr{&owner};
    index = owner.index();
    incarnation = owner.incarnation();
  }
  /// Any thread. Does nothing unless the owner is a singleton.
  static void tell_group_of(cell& owner, const cell& subject, stage reached) {
    cell* const group = owner.parent();
    if (!group || !group->type().routes_keys || group->type().keyed) return;
    auto* const news = new subtree_news{owner, subject.number(), reached};
    if (!group->push_system(news)) destroy(news);
  }
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }
  static void discard(node* x) noexcept { delete static_cast<subtree_news*>(x); }
  static const node_type type_record;

  const std::uint64_t number;  ///< of that supervisor or actor
  const stage now;
};

}  // namespace coppice::detail
