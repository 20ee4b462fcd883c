// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/retry_policy.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/retry.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::int64_t busy_consumer_delay = 1'000;

/// A periodic reminder is tried at least once in each period. After its last attempt it is tried
/// only that often. `age`: the time since it was first due.
std::int64_t delay_of_periodic(std::int64_t period, std::int64_t age, std::int64_t backoff,
                               bool has_attempts) {
  const std::int64_t until_next_period = period - std::max<std::int64_t>(age, 0) % period;
  return has_attempts ? std::min(backoff, until_next_period) : until_next_period;
}

/// A full consumer is retried often, so its refusals are counted apart from `failures`. Otherwise a
/// few seconds of them would give the message's next failure the longest backoff.
bool is_refusal_when_full(const queue_cause& cause) {
  return is_polled_refusal(static_cast<errc>(cause.code)) && !cause.begun;
}

bool has_only_waited(const queue_cause& cause) {
  const auto code = static_cast<errc>(cause.code);
  return (code == errc::expired || code == errc::overloaded) && !cause.begun;
}

/// A `later` that `failures` has not counted was the answer to an early reminder.
bool is_failure(const retry_record& record, const queue_cause& cause) {
  return !has_only_waited(cause) &&
         (static_cast<errc>(cause.code) != errc::later || record.failures > 0);
}

void append_cause(retry_record& to, queue_cause cause, bool has_failed) {
  constexpr std::size_t max_causes = 20, max_reason_bytes = 500, max_bytes_with_stack = 2'000;
  cause.why =
      clipped(cause.why, static_cast<errc>(cause.code) == errc::quarantined ? max_bytes_with_stack
                                                                            : max_reason_bytes);
  to.first_failure = std::min(failing_since(to), cause.at);  // its clock may have been ahead
  if (to.first_failure == 0 && has_failed) to.first_failure = cause.at;
  if (!to.causes.empty() && to.causes.back().code == cause.code &&
      to.causes.back().why == cause.why) {
    queue_cause& last = to.causes.back();
    ++last.times;
    last.at = cause.at;
    last.begun |= cause.begun;
    return;
  }
  // The first cause is kept, because it says the most.
  if (to.causes.size() == max_causes) to.causes.erase(to.causes.begin() + 1);
  to.causes.push_back(std::move(cause));
}

std::uint32_t refusals_in(const retry_record& record) {
  std::uint32_t count = 0;
  for (const queue_cause& cause : record.causes)
    if (is_refusal_when_full(cause)) count += cause.times;
  return count;
}

}  // namespace

bool is_consumer_unavailable(errc code) {
  switch (code) {
    case errc::overloaded:
    case errc::restarting:
    case errc::parked:
    case errc::stopped:
    case errc::gone:
    case errc::expired:
    case errc::unreachable:
    case errc::moved:
    case errc::limit: return true;
    default: return false;
  }
}

retry_decision decide_retry(const queue_options& spec, const retry_record& past,
                            const failed_delivery& failure) {
  using kind = retry_decision::kind;
  errc code = failure.code;
  // A node that stops has refused it, which must not lengthen its retry delay.
  if (code == errc::later && !failure.executed && !failure.started) code = errc::expired;
  if (code == errc::later ||
      ((code == errc::expired || code == errc::quarantined) && !failure.executed))
    return {kind::postpone, code};
  // It is set aside, so that the next probe uses another message: its key alone may be at fault.
  if (!failure.executed && is_consumer_unavailable(code)) return {kind::consumer_unavailable, code};
  const bool exhausted =
      failure.killed_nodes || failure.is_permanent || past.tries + 1 >= spec.retry.max_attempts;
  return {exhausted ? kind::dead_letter : kind::retry, code};
}

void add_cause(retry_record& to, queue_cause cause) {
  const bool has_failed = is_failure(to, cause);
  append_cause(to, std::move(cause), has_failed);
}

std::int64_t schedule_retry(const queue_options& spec, retry_record& record, retry_decision how,
                            queue_cause cause, std::int64_t enqueued_at, std::uint64_t random,
                            reminder_timing reminder) {
  constexpr std::int64_t past_expiry = 1'000;
  constexpr std::int64_t longest_clock_wait = 60'000, poison_delay = 3'600'000;
  const std::int64_t now = cause.at;
  const bool only_waited = has_only_waited(cause);
  const bool was_refused = is_refusal_when_full(cause);
  append_cause(record, std::move(cause), !only_waited && reminder.early_by <= 0);
  record.failures += !only_waited && !was_refused && reminder.early_by <= 0;
  record.tries += how.what == retry_decision::kind::retry;
  record.kills_process = record.kills_process || how.kills_process;
  const std::uint32_t failures = record.failures + (was_refused ? refusals_in(record) : 0);
  std::int64_t backoff =
      only_waited ? std::min<std::int64_t>(busy_consumer_delay, spec.retry.max_delay.count())
                  : pause_after(spec.retry, std::max(failures, 1u), random).count();
  if (reminder.early_by > 0) backoff = std::min(reminder.early_by, longest_clock_wait);
  else if (how.kills_process) backoff = std::max(reminder.period, poison_delay);
  else if (reminder.period > 0)
    backoff = delay_of_periodic(reminder.period, now - enqueued_at, backoff,
                                record.tries < spec.retry.max_attempts);
  // The retry after its time to live makes it a dead letter, unless the clock is suspect.
  const std::int64_t time_left = enqueued_at + spec.time_to_live.count() + past_expiry - now;
  const std::int64_t delay =
      std::max<std::int64_t>(time_left > 0 ? std::min(backoff, time_left) : backoff, 1);
  record.due = now + delay;
  return delay;
}

std::int64_t record_extra_failure(const queue_options& spec, retry_record& record,
                                  queue_cause cause) {
  const std::int64_t delay = std::max<std::int64_t>(remaining_delay(spec, record, cause.at), 1);
  record.due = cause.at + delay;  // differs only if the clock or the queue's options have changed
  ++record.extra_failures;
  add_cause(record, std::move(cause));
  return delay;
}

std::int64_t failing_since(const retry_record& record) {
  if (record.first_failure != 0) return record.first_failure;
  const auto first = std::ranges::find_if(
      record.causes, [&record](const queue_cause& x) { return is_failure(record, x); });
  return first == record.causes.end() ? 0 : first->at;
}

std::int64_t remaining_delay(const queue_options& spec, const retry_record& record,
                             std::int64_t now) {
  const std::int64_t failed_at = record.causes.empty() ? now : record.causes.back().at;
  const std::int64_t left = record.due - std::max(now, failed_at);
  // Only a periodic reminder outlasts its attempts, and its period then replaces the backoff.
  if (record.tries > spec.retry.max_attempts) return left;
  return std::min<std::int64_t>(left, longest_pause_after(spec.retry, record.failures).count());
}

std::int64_t start_wait(const queue_options& spec, const retry_record& record, std::int64_t age) {
  constexpr std::int64_t first_wait = 600'000;
  const std::int64_t life = spec.time_to_live.count();
  const std::int64_t usual = std::max(std::min(first_wait, life), spec.attempt_timeout.count());
  std::int64_t waited = 0;  // at least; the age is too low after the clock was set back
  for (const queue_cause& cause : record.causes)
    if (has_only_waited(cause))
      waited += cause.times *
                (static_cast<errc>(cause.code) == errc::expired ? first_wait : busy_consumer_delay);
  if (waited == 0) return usual;
  age = std::max(age, std::min(waited, life / 2));
  return std::max(usual, std::min(age, life - age));
}

}  // namespace coppice::detail
