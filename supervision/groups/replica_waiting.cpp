// SPDX-License-Identifier: BSD-3-Clause
// The requests that wait for a free replica: their admission, their order and their deadlines.
#include <coppice/supervision/groups/replica_router_private.hpp>

#include <coppice/actors/detail/core.hpp>

#include <algorithm>
#include <optional>
#include <string>

namespace coppice::detail {

namespace {

/// The limit of one group's requests that wait for a replica, and the room for critical ones beyond
/// it.
constexpr std::size_t max_queued_requests = 10'000, critical_queue_reserve = 1'000;
/// How often a pool checks whether its surplus replicas can be stopped, or have stopped.
constexpr tick retirement_poll_interval = 100;
/// A replica does not report that it is no longer blocked.
constexpr tick blocked_poll_interval = 10;

priority_level priority_in_queue(const routed_request& x) {
  return x.is_retry() ? never_shed : shedding_priority(*x.what);
}

}  // namespace

/// An outage is no overload: requests wait for a restart, and that time is not measured.
void group::router::note_if_down() {
  if (!admission_.is_active()) return;
  refresh_candidates();
  const auto is_out = [](const candidate& c) { return c.how == condition::out; };
  if (std::all_of(all_.begin(), all_.end(), is_out)) admission_.on_down();
}

void group::router::wait_for_replica(request* x) {
  const tick now = group_.cell_->now();
  const priority_level priority = shedding_priority(*x);
  const bool is_critical = priority == priority_level::critical;
  const auto rank = is_critical ? replica_queue::rank::critical : replica_queue::rank::ordinary;
  if (!sizer_.is_waiting()) is_scheduler_saturated();  // starts its measurement
  sizer_.on_wait(now);
  note_if_down();
  if (!admission_.admit(priority, x->until, wait_queue_.ahead_of(rank))) {
    set_alarm();
    return answer_failed(x, errc::overloaded, admission_.shed_cause());
  }
  if (wait_queue_.size() >= max_queued_requests + (is_critical ? critical_queue_reserve : 0))
    return refuse(x, errc::overloaded,
                  std::to_string(max_queued_requests) +
                      " requests are already waiting for a replica: " + why_none());
  if (!held_.bytes.fits(*x))
    return refuse(x, errc::overloaded, held_.bytes.refusal_of(*x), held_.bytes.kind_of_refusal(*x));
  if (priority == priority_level::optional) admission_.on_backlog();
  if (wait_queue_.empty()) unchanged_since_ = now;
  // The speed of a pool that still grows predicts nothing.
  if (now - unchanged_since_ >= 2 * pool_sizer::growth_interval) admission_.on_wait();
  const bool is_limited = admission_.max_wait() > 0 && priority != never_shed;
  const tick due = is_limited ? std::min(x->until - 1, now + admission_.max_wait()) : x->until - 1;
  wait_queue_.add({{x}, due, may_leave(*x), held_.bytes.take(weight_of(*x))}, rank);
  serve();
}

void group::router::hold(node* event) {
  if (auto weight = held_.add(event)) held_events_.push_back({event, std::move(*weight)});
  set_alarm();
}

void group::router::serve_held_events() {
  for (; !held_events_.empty() && try_route(held_events_.front().event, true);
       held_events_.pop_front())
    held_.remove();
}

void group::router::serve() {
  serve_held_events();
  // Set first, so that no reply is missed.
  ledger_->awaited = !wait_queue_.empty() || admission_.is_active() || sizer_.is_waiting();
  note_if_down();
  if (admission_.tighten()) shed_waiting();
  for (auto at = wait_queue_.begin(); at != wait_queue_.end();) {
    refresh_candidates();
    if (!leaving_ && choose_for(wait_queue_.has_forwardable()) == no_candidate) break;
    if (const routed_request& x = at->second.routed; shed_unless_in_time(x)) {
      at = wait_queue_.remove(at);
    } else if (try_route(x)) {
      at = wait_queue_.remove(at);
      sizer_.on_served();
      if (wait_queue_.empty()) sizer_.on_drained(group_.cell_->now());
    } else {
      ++at;
    }
  }
  if (wait_queue_.empty() && (admission_.is_active() || sizer_.is_waiting())) {
    refresh_candidates();
    if (choose_for(true) != no_candidate || !any_runs()) sizer_.on_drained(group_.cell_->now());
    if (choose_for(true) != no_candidate) admission_.on_idle();
  }
  set_alarm();
  tell_if_empty();
}

/// True: the request could no longer be answered in time, and has been refused.
bool group::router::shed_unless_in_time(const routed_request& x) {
  if (!admission_.is_active() ||
      admission_.may_start(priority_in_queue(x), x.what->until, wait_queue_.size() - 1))
    return false;
  answer_failed(x.what, errc::overloaded, admission_.shed_cause());
  return true;
}

void group::router::shed_waiting() {
  std::size_t ahead = 0;
  for (auto at = wait_queue_.begin(); at != wait_queue_.end();) {
    const routed_request& x = at->second.routed;
    if (admission_.admit(priority_in_queue(x), x.what->until, ahead)) {
      ++ahead;
      ++at;
    } else {
      answer_failed(x.what, errc::overloaded, admission_.shed_cause());
      at = wait_queue_.remove(at);
    }
  }
}

/// A request fails just before the caller's deadline, so that the caller learns the reason.
void group::router::expire_waiting() {
  refresh_candidates();
  for (auto at = wait_queue_.first_due();
       at != wait_queue_.end() && at->second.due <= group_.cell_->now();
       at = wait_queue_.first_due()) {
    const routed_request& x = at->second.routed;
    if (at->second.due < x.what->until - 1) {
      admission_.on_max_wait(priority_in_queue(x));
      answer_failed(x.what, errc::overloaded, admission_.max_wait_cause());
    } else {
      admission_.on_miss();
      refuse(x.what, x.is_retry() ? errc::timeout : errc::expired,
             "no replica was free within the deadline: " + why_none());
    }
    wait_queue_.remove(at);
  }
}

/// Sets the alarm for the next deadline, the end of the next backoff, or the next resize.
void group::router::set_alarm() {
  const tick now = group_.cell_->now();
  std::optional<tick> first = sizer_.next_resize();
  const auto consider = [&first](tick at) { first = std::min(first.value_or(at), at); };
  if (replicas_.is_shrinking()) consider(resized_at_ + retirement_poll_interval);
  if (!held_events_.empty()) consider(now + placement::poll_ms);
  if (!wait_queue_.empty()) {
    consider(wait_queue_.first_due()->second.due);
    if (std::any_of(all_.begin(), all_.end(), [](const candidate& c) { return c.is_blocked; }))
      consider(now + blocked_poll_interval);
    for (const remote_group& r : elsewhere_) {
      if (r.backoff_until > now) consider(r.backoff_until);
      const tick shed_at = ledger_->shed_at[place_of(r)];
      if (shed_at != 0 && shed_at + shedding_peer_backoff > now)
        consider(shed_at + shedding_peer_backoff);
    }
  }
  if (!first || (alarm_.previous && alarm_.until <= *first)) return;
  alarm_.forget();
  group_.cell_->expect(alarm_, *first);
}

void group::router::on_alarm() {
  const tick now = group_.cell_->now();
  expire_waiting();
  if (sizer_.next_resize().value_or(now + 1) <= now ||
      (replicas_.is_shrinking() && resized_at_ + retirement_poll_interval <= now))
    resize();
  serve();
}

}  // namespace coppice::detail
