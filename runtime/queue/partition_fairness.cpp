// SPDX-License-Identifier: BSD-3-Clause
// What keeps one receiver's trouble from delaying the others, besides the order of
// `partition_schedule`. See "Fairness" in docs/internals/queues.md.
#include <coppice/runtime/queue/partition_private.hpp>

namespace coppice::detail {

std::optional<std::uint64_t> partition::next_message(tick now) {
  policy_->limit_receivers(schedule_);
  return schedule_.peek(now);
}

/// A refusal by one actor must neither open the breaker nor narrow the window of its whole group.
delivery_limiter::outcome partition::outcome_for_limiter(retry_decision how) const noexcept {
  using outcome = delivery_limiter::outcome;
  const bool concerns_one_actor = how.code == errc::parked || how.code == errc::limit ||
                                  how.code == errc::restarting || how.code == errc::overloaded;
  if (how.what != retry_decision::kind::consumer_unavailable ||
      (concerns_one_actor && policy_->has_many_receivers()))
    return outcome::answered;
  return how.code == errc::overloaded ? outcome::shed : outcome::unavailable;
}

/// `p` has waited for a whole attempt timeout, perhaps behind a handler that never returns. It
/// stays in flight, because a delivery on another node cannot be withdrawn.
void partition::on_stalled(pending_delivery& p) {
  const bool others_may_run =
      policy_->has_many_receivers() || limiter_->consumer->type().guards_keys;
  if (!others_may_run || p.is_stalled || !permits_.release_stalled()) return;
  p.is_stalled = true;
}

}  // namespace coppice::detail
