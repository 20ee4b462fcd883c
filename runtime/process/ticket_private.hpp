// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/process/frames_private.hpp>

namespace coppice::detail {

/// Takes the place of a message or a fired timer in a mailbox. It needs no room there, is
/// interleaved if its event is, and ends with the incarnation.
struct ticket : notice, pool_allocated {
  ticket(const cell& of, const event_type* event, timer_key fired) noexcept
      : notice{{}, of.incarnation()}, timer(fired), record_{&discard, event, node_kind::notice} {
    type = &record_;
  }
  static bool is(const node& x) noexcept { return x.type->destroy == &discard; }

  const timer_key timer;
  // Only in the replica's process:
  std::uint64_t id = 0;
  std::unique_ptr<node, node_deleter> message{};

 private:
  static void discard(node* x) noexcept { delete static_cast<ticket*>(x); }
  const node_type record_;
};

}  // namespace coppice::detail
