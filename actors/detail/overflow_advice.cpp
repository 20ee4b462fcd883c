// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/overflow_advice_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/mailbox_reserve_private.hpp>

namespace coppice::detail {

std::string_view overflow_advice(const cell& to, lane::outcome why) noexcept {
  if (why != lane::outcome::full && why != lane::outcome::heavy) return {};
  if (to.pushes_back()) return quarantine_overflow_advice;
  if (to.type().proxy)
    return "the mailbox is full of messages that wait to be sent to another process; for a node, "
           "let the senders await `room` before they have sent 10,000 messages or "
           "actors.mailbox_bytes in all, and check its link";
  if (why == lane::outcome::heavy)
    return "the mailbox is full: its `mailbox_bytes` limit or the node's memory limit is reached; "
           "let the sender await `room` between batches, or raise the limit in the actor's spec, "
           "or for all actors in system_options or as actors.mailbox_bytes in the cluster file";
  if (to.depth() > to.capacity_ && to.has_elastic_mailbox() && to.home().reserve->limit() > 0)
    return "the mailbox is full: a burst of one-way messages has exceeded its `capacity`, and must "
           "be handled first; let the senders of that burst await `room` between batches";
  // Groups and guards have this capacity too.
  if (to.capacity_ == lane::max_capacity)
    return "the mailbox is full: its `capacity` is reached, and cannot be raised; let the sender "
           "await `room` between batches, or await replies";
  const cell* const sender = this_worker.running;
  if (to.parent() && to.parent()->type().forwards)
    return "the mailbox is full: its `capacity` is reached; `room` does not see through a group, "
           "so "
           "let the sender await replies, or raise the group's `child.capacity` (at most 60000)";
  if (sender && sender->is_durable())
    return "the mailbox is full: its `capacity` is reached; let the durable sender await `commit` "
           "and "
           "then `room` between batches, or raise the receiver's `capacity` (at most 60000)";
  return "the mailbox is full: its `capacity` is reached; let its direct sender await `room` "
         "between "
         "batches, or raise the receiver's `capacity` (at most 60000)";
}

}  // namespace coppice::detail
