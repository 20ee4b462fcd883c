// SPDX-License-Identifier: BSD-3-Clause
// A guard's wait queue, for its concurrency limit and its rate limit.
#include <coppice/supervision/guard/dispatcher_private.hpp>

#include <coppice/actors/detail/failure_account_private.hpp>

#include <algorithm>
#include <string>
#include <utility>

namespace coppice::detail {

namespace {

/// The limit of one guard's requests that wait for an attempt, and the room for critical ones
/// beyond it.
constexpr std::size_t max_guard_queue = 10'000, critical_guard_reserve = 1'000;

}  // namespace

tick guard::dispatcher::start_by(const guarded_ask& x) const noexcept {
  return x.what->until - rules_.latency();
}

void guard::dispatcher::note_if_idle() {
  if (admission_.is_active() && wait_queue_.empty() && !rules_.is_at_limit(here().now()))
    admission_.on_idle();
}

void guard::dispatcher::refuse(guarded_ask& x, errc code, std::string why, cause_kind kind) {
  record_failure({failure_type::refusal, here(), why});
  give_up(x, code, std::move(why), kind);
}

void guard::dispatcher::enter(guarded_ask& x) {
  if (closed_) return give_up(x, errc::stopped, "the guard is stopping");
  x.entered = here().now();
  const bool is_critical = !x.order.is_ordinary;
  note_if_idle();  // a rate limit frees up without an event
  if (admission_.is_active() &&
      !admission_.admit(x.priority(), start_by(x),
                        is_critical ? critical_waiting_ : wait_queue_.size()))
    return shed(x, admission_.shed_cause());
  if (wait_queue_.empty() && admit(x, x.entered)) return note_if_idle();
  if (wait_queue_.size() >= max_guard_queue + (is_critical ? critical_guard_reserve : 0))
    return refuse(x, errc::overloaded,
                  std::to_string(max_guard_queue) + " requests are already waiting at the guard");
  if (!x.uncertain && !budget_.fits(*x.what))
    return refuse(x, errc::overloaded, budget_.refusal_of(*x.what),
                  budget_.kind_of_refusal(*x.what));
  x.weight = budget_.take(weight_of(*x.what));
  if (x.priority() == priority_level::optional) admission_.on_backlog();
  admission_.on_wait();
  x.due = x.what->until - 1;
  if (admission_.max_wait() > 0 && x.priority() != never_shed)
    x.due = std::min(x.due, x.entered + admission_.max_wait());
  x.wait_until(x.due, guarded_ask::stage::queued);
  wait_queue_.emplace(x.order, &x);
  critical_waiting_ += is_critical;
  serve();
}

void guard::dispatcher::dequeue(guarded_ask& x) {
  x.forget();
  wait_queue_.erase(x.order);
  x.weight.reset();
  critical_waiting_ -= !x.order.is_ordinary;
}

/// Admits waiting requests in their order, as far as the rules allow.
void guard::dispatcher::serve() {
  if (admission_.tighten()) shed_waiting();
  while (!wait_queue_.empty()) {
    guarded_ask& x = *wait_queue_.begin()->second;
    const tick now = here().now();  // read once, so that `admit` agrees with `must_wait`
    if (rules_.must_wait(now)) {
      const tick next = rules_.next_entry();
      x.forget();
      x.wait_until(next ? std::min(next, x.due) : x.due, guarded_ask::stage::queued);
      break;
    }
    dequeue(x);
    const auto wastes_permit = [&](const guarded_ask& one) {
      return rules_.would_waste_permit(now - one.entered, one.what->until - now);
    };
    const bool is_late = !wait_queue_.empty() && x.priority() != never_shed && wastes_permit(x) &&
                         !wastes_permit(*wait_queue_.rbegin()->second);
    if (is_late) admission_.on_max_wait(x.priority());
    if (!is_late && admission_.may_start(x.priority(), start_by(x), wait_queue_.size()))
      admit(x, now);
    else shed(x, admission_.shed_cause());
  }
  waiting_.set(wait_queue_.size());
  note_if_idle();
}

/// Returns false if the request has to wait. Otherwise it has been sent or answered.
bool guard::dispatcher::admit(guarded_ask& x, tick now) {
  switch (rules_.enter(now)) {
    case guard_rules::entry::wait: return false;
    case guard_rules::entry::breaker_open:
      refuse(x, errc::parked,
             "the breaker is open: " + std::to_string(rules_.consecutive_failures()) +
                 " consecutive attempts have failed; the next probe is allowed in " +
                 std::to_string(rules_.next_probe() - now) + " ms");
      return true;
    case guard_rules::entry::probe:
      x.probe = true;
      publish_health();
      break;
    case guard_rules::entry::allowed: x.probe = false; break;
  }
  admission_.on_start(0);  // `start_by` allows for the time of an attempt
  ask(x);
  return true;
}

void guard::dispatcher::on_queue_timer(guarded_ask& x) {
  if (x.due > here().now()) {  // woken by the rate limit
    x.wait_until(x.due, guarded_ask::stage::queued);
    return serve();
  }
  dequeue(x);
  if (x.due < x.what->until - 1) {
    admission_.on_max_wait(x.priority());
    shed(x, admission_.max_wait_cause());
  } else {
    admission_.on_miss();
    give_up(
        x, errc::expired,
        "the deadline expired while the request waited for the guard's concurrency or rate limit");
  }
  serve();  // the next request takes over the admission timer
}

void guard::dispatcher::shed_waiting() {
  std::size_t ahead = 0;
  for (auto at = wait_queue_.begin(); at != wait_queue_.end();) {
    guarded_ask& x = *at++->second;
    if (admission_.admit(x.priority(), start_by(x), ahead)) {
      ++ahead;
      continue;
    }
    dequeue(x);
    shed(x, admission_.shed_cause());
  }
}

void guard::dispatcher::close() {
  closed_ = true;
  while (!wait_queue_.empty()) {
    guarded_ask& x = *wait_queue_.begin()->second;
    dequeue(x);
    give_up(x, errc::stopped, "the guard is stopping");
  }
  waiting_.set(0);
}

}  // namespace coppice::detail
