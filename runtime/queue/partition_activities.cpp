// SPDX-License-Identifier: BSD-3-Clause
// How a partition ends an activity: the shell around `activity_results`.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/runtime/queue/activity/caller_private.hpp>
#include <coppice/runtime/queue/activity/results_private.hpp>

#include <algorithm>
#include <cstdint>
#include <string>

namespace coppice::detail {

/// Workers return `retry_later` after timeouts too, so only a refusal by the runtime proves that
/// nothing has happened.
void partition::note_failed_attempt(const pending_delivery& p) {
  activity_results* const results = policy_->results();
  if (!results) return;
  const bool was_refused = p.answer && p.answer->stage == request_stage::waiting &&
                           p.answer->status != errc::later && !p.timer.get()->has_started() &&
                           error{p.answer->status}.not_executed();
  if (!was_refused && !p.what.event.caller.empty()) results->on_possible_run(p.number);
}

void partition::return_reply(const pending_delivery& p) {
  const event_row& e = p.what.event;
  if (const auto caller = activity_caller::in(e.caller))
    count_changed_bytes(
        policy_->results()->add_reply(record_, {e, schemas_.at(e.shape), *caller}, *p.answer));
}

bool partition::return_failure(const pending_delivery& p, errc code, const std::string& why) {
  const event_row& e = p.what.event;
  activity_results* const results = policy_->results();
  const auto caller = activity_caller::in(e.caller);
  if (!results || !caller || !schemas_.contains(e.shape) || schemas_.at(e.shape).shape.empty())
    return false;
  if (ledger_.origin_of(p.number)) results->on_possible_run(p.number);  // under its first number
  cause_ptr last = make_cause(why);
  if (p.answer && p.answer->failed()) last = p.answer->type->event->wire->failure(p.answer);
  else if (code == errc::expired && !p.past.causes.empty())
    last = make_cause(why + "; its last attempt has failed", {}, 0,
                      make_cause(p.past.causes.back().why));
  const trace_scope for_the_log{e.trace.empty() ? owned_span{} : trace_origin(e)};
  count_changed_bytes(
      results->add_failure(record_, {e, schemas_.at(e.shape), *caller}, error{code, last}));
  return true;
}

bool partition::pending_delivery::delay_restart() {
  const std::int64_t now = home.wall_now();
  const std::int64_t time_left =
      ms_of(what.event.born) + home.limiter_->spec.time_to_live.count() - now;
  // An activity that waited for its whole time to live would never be attempted.
  const std::int64_t delay = std::min(
      home.policy_->results()->take_restart_delay(what.event, home.here_.now()), time_left / 2);
  if (delay <= 0) return false;
  past = {.due = now + delay, .first_failure = now, .builds = builds};
  add_cause(past, {now, 1, static_cast<std::uint8_t>(errc::later), false,
                   "the same request of this caller has just failed, so it waits for the retry "
                   "delay; the log has the cause"});
  home.store_retry(*this, {retry_decision::kind::postpone, errc::later}, delay);
  return true;
}

}  // namespace coppice::detail
