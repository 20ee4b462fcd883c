// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/overflow_advice_private.hpp>

namespace coppice::detail {

std::string_view overflow_advice(const cell& to, lane::outcome why) noexcept {
  if (why != lane::outcome::full && why != lane::outcome::heavy) return {};
  if (to.pushes_back()) return quarantine_overflow_advice;
  if (to.type().proxy)
    return "the mailbox is full of messages that wait to be sent to another process; let the "
           "sender "
           "await `room` between batches; for a node, check its link and limits.send_buffer_bytes";
  if (why == lane::outcome::heavy)
    return "the mailbox is full: its `mailbox_bytes` limit is reached; let the sender await `room` "
           "between batches, or raise the limit in the actor's spec, or for all actors in "
           "system_options or as actors.mailbox_bytes in the cluster file";
  // Groups and guards have this capacity too.
  if (to.capacity_ == lane::max_capacity)
    return "the mailbox is full: its `capacity` is reached, and cannot be raised; let the sender "
           "await `room` between batches, or await replies";
  return "the mailbox is full: its `capacity` is reached; let the sender await `room` between "
         "batches, or raise the receiver's `capacity`";
}

}  // namespace coppice::detail
