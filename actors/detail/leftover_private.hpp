// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/control_node.hpp>
#include <coppice/actors/detail/timer_queue.hpp>

#include <vector>

namespace coppice::detail {

/// What an actor returns to its group when its address ends; see `cell::hand_back`. It follows the
/// report of that end. What the group does not take out becomes dead letters.
struct leftover final : control_node {
  leftover() noexcept : control_node{control::report} { type = &type_record; }
  leftover(const leftover&) = delete;
  leftover& operator=(const leftover&) = delete;
  ~leftover();
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }
  static void discard(node* x) noexcept { delete static_cast<leftover*>(x); }
  static const node_type type_record;

  node* messages = nullptr;  ///< the chain of those that it has not begun, oldest first
  std::vector<moving_timer> timers;  ///< only of a durable actor
};

/// Whether a message can go to another node, and to one actor there.
bool can_travel(const node& x) noexcept;
/// Fails a request with `stopped`, or makes a one-way message a dead letter of `where`.
void drop_unhandled(node* x, const cell& where) noexcept;

}  // namespace coppice::detail
