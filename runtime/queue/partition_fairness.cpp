// SPDX-License-Identifier: BSD-3-Clause
// What keeps one receiver's trouble from delaying the others, besides the order of
// `partition_schedule`. See "Fairness" in docs/internals/queues.md.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/runtime/queue/outbox/inbox_message_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>

namespace coppice::detail {

std::uint32_t partition::receiver_of(std::string_view body) const {
  return limiter_->source.is_inbox ? receiver_of_message(body) : partition_schedule::no_receiver;
}

/// Whether the consumer consists of actors that fail independently.
bool partition::has_many_receivers() const noexcept {
  return limiter_->source.is_inbox || (limiter_->consumer && limiter_->consumer->type().keyed);
}

std::optional<std::uint64_t> partition::next_message(tick now) {
  if (limiter_->source.is_inbox)
    schedule_.limit_receivers(context_of(here_).rules.share_permits
                                  ? limiter_->receiver_share()
                                  : std::max(limiter_->spec.in_hand / 4, 1u));
  return schedule_.peek(now);
}

/// A refusal by one actor must neither open the breaker nor narrow the window of its whole group.
delivery_limiter::outcome partition::outcome_for_limiter(retry_decision how) const noexcept {
  using outcome = delivery_limiter::outcome;
  const bool concerns_one_actor = how.code == errc::parked || how.code == errc::limit ||
                                  how.code == errc::restarting || how.code == errc::overloaded;
  if (how.what != retry_decision::kind::consumer_unavailable ||
      (concerns_one_actor && has_many_receivers()))
    return outcome::answered;
  return how.code == errc::overloaded ? outcome::shed : outcome::unavailable;
}

/// `p` has waited for a whole attempt timeout, perhaps behind a handler that never returns. It
/// stays in flight, because a delivery on another node cannot be withdrawn.
void partition::on_stalled(pending_delivery& p) {
  if (!has_many_receivers() || p.is_stalled || !limiter_->release_stalled()) return;
  p.is_stalled = true;
  ++stalled_;
}

}  // namespace coppice::detail
