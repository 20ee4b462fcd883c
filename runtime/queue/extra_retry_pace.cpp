// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/extra_retry_pace.hpp>

#include <algorithm>

namespace coppice::detail {

bool extra_retry_pace::try_begin(const std::string& queue, retry& next, tick now) {
  const std::lock_guard lock{mutex_};
  queue_state& q = queues_[queue];
  const bool is_judged = now < q.judged_until;
  if (!is_judged) q.credits = 0;
  next.is_trial = (is_judged && q.has_crashed) ||
                  (next.has_shared_consumer && (next.has_crashed || !is_judged));

  const bool has_credit = next.is_for_operator && q.credits > 0;
  const bool awaits_trial = next.is_trial && now < std::max(next_trial_, calm_from_);
  if (awaits_trial || (now < q.next && !has_credit)) {
    if (!next.is_for_operator) return false;
    q.operator_waits_until = now + 5 * interval_ms;
    if (awaits_trial) operator_waits_until_ = q.operator_waits_until;
    return false;
  }
  const bool operator_waits =
      now < q.operator_waits_until || (next.is_trial && now < operator_waits_until_);
  if (operator_waits && !next.is_for_operator) return false;

  if (now >= q.next) q.next = now + interval_ms;
  else --q.credits;
  if (next.is_trial) next_trial_ = now + trial_ms;
  return true;
}

void extra_retry_pace::on_ended(const std::string& queue, const retry& which, outcome how,
                                tick now) {
  constexpr std::uint32_t max_credits = 256;
  const std::lock_guard lock{mutex_};
  if (which.is_trial) next_trial_ = now;
  if (how == outcome::not_delivered) return;
  queue_state& q = queues_[queue];
  if (how == outcome::crashed) {
    calm_from_ = now + trial_ms;
    q = {.next = q.next, .judged_until = now + 12 * trial_ms, .has_crashed = true};
    return;
  }
  // A retry that began before a crash says nothing about the next message.
  if (q.has_crashed && now < q.judged_until && !which.is_trial) return;
  q.has_crashed = false;
  q.judged_until = now + trial_ms;
  if (which.is_for_operator)
    q.credits = std::min(q.credits + (how == outcome::handled ? 2 : 1), max_credits);
}

}  // namespace coppice::detail
