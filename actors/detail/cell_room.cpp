// SPDX-License-Identifier: BSD-3-Clause
// A wait for room ends when the earlier messages are handled. If some of them are still open turns,
// its credit waits with the newest of those, so that later turns do not delay it.
#include <coppice/actors/detail/cell_private.hpp>

#include <utility>

namespace coppice::detail {

void cell::complete_credit(request* x) noexcept {
  // A turn that waits for the sender would never end, and a stop waits for the turns itself.
  if (!turns_ || awaits_reply_to(*x) ||
      (x->asker() == this && extras_ && x->seq == extras_->stop_credit)) {
    x->type = &credit_node::as_reply;
    return answer(x);
  }
  node_queue credits{turns_->first_credit, turns_->last_credit};
  while (credits.first && is_expired(*credits.first, now()))
    answer_failed(static_cast<request*>(credits.pop()), errc::timeout,
                  make_cause("no room within the deadline", path()));
  x->next = nullptr;
  credits.append(x);
  turns_->first_credit = credits.first;
  turns_->last_credit = credits.last;
}

/// `older` may be null.
void cell::pass_credits(turn& ended, turn* older) noexcept {
  if (older) {
    (older->last_credit ? older->last_credit->next : older->first_credit) = ended.first_credit;
    older->last_credit = ended.last_credit;
    return;
  }
  for (node* x = ended.first_credit; x;) {
    x->type = &credit_node::as_reply;
    answer(static_cast<request*>(std::exchange(x, x->next)));
  }
}

}  // namespace coppice::detail
