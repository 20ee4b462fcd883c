// SPDX-License-Identifier: BSD-3-Clause
// The messages that a keyed group's router holds for its own senders, in one queue for each key.
#include <coppice/supervision/groups/key_router_private.hpp>

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

void keyed_group::router::wait(routed_request&& x) {
  const auto refuse_as_full = [&](std::string why, cause_kind kind = cause_kind::none) {
    record_failure({failure_type::refusal, *group_.cell_, why});
    give_up(std::move(x), errc::overloaded, cause_of_kind(kind, std::move(why), group_.path()));
  };
  // One that has returned needs its retry, and its memory was in use already.
  if (!x.call->has_number() && deadlines_.size() >= host_wait::capacity)
    return refuse_as_full(std::to_string(host_wait::capacity) +
                          " requests are already waiting for a node: " + why_none(x.call->key()));
  if (!x.call->has_number() && !held_.bytes.fits(*x.what))
    return refuse_as_full(held_.bytes.refusal_of(*x.what), held_.bytes.kind_of_refusal(*x.what));
  const std::shared_ptr<pending_ask> call = x.call;
  call->note_wait();
  wait_budget::share weight = held_.bytes.take(weight_of(*x.what));
  enqueue(call->key(), call->order(), {std::move(x), nullptr, std::move(weight)});
}

void keyed_group::router::enqueue(const std::string& key, std::uint64_t order, waiting_message x) {
  known_queue& q = *queues_.try_emplace(key).first;
  if (!x.event) deadlines_.emplace(std::pair{x.what->until, order}, &q);
  const bool is_first = q.second.messages.empty() || (!x.event && x.call->has_number());
  q.second.messages.emplace(order, std::move(x));
  ledger_->awaited = true;
  if (is_first) {
    q.second.rounds = 0;
    plan_retry(q);
  }
  set_alarm();
}

/// Most reasons for a wait end with an event for the key. The others are found by these retries.
/// Without a host, a wait can last for days, and ends with a new view.
void keyed_group::router::plan_retry(known_queue& q) {
  const auto& [order, first] = *q.second.messages.begin();
  const bool has_no_host =
      first.event && rules().route(q.first, now()).what == placement::destination::kind::no_host;
  const tick backoff = has_no_host   ? now() + longest_wait.count()
                       : first.event ? 0
                                     : first.call->backoff_until();
  const tick at = backoff > now()
                      ? backoff
                      : now() + pause_after(routing_backoff, ++q.second.rounds, random_()).count();
  retries_.erase(std::exchange(q.second.retry, {at, order}));
  retries_.emplace(q.second.retry, &q);
}

/// False: it keeps waiting.
bool keyed_group::router::serve_event(const std::string& key, std::uint64_t order,
                                      waiting_message& x) {
  if (is_refusing()) discard(x.event, dead_letter_reason::stopped, *group_.cell_);
  else if (group_.cell_->state() == cell_state::stopping ||
           !send_event(key, x.event, order, x.was_held))
    return false;
  held_.remove();
  return true;
}

/// Sends the one-way messages behind each window after those in it. They have no ids, and so need
/// no acknowledgements. Returns whether any are left for a host.
bool keyed_group::router::release_held_events() {
  if (held_.size() == 0 || !durable_) return false;
  for (auto& [key, q] : queues_) {
    const std::optional<std::size_t> place = pending_->place_of(key);
    for (auto& all = q.messages; place && !all.empty() && all.begin()->second.event;
         all.erase(all.begin())) {
      node* const x = all.begin()->second.event;
      if (*place == placement::here) group_.serve(std::string{key}, x, true);
      else forward_event(x, static_cast<std::uint32_t>(*place), true);
      held_.remove();
    }
  }
  serve_all();
  return held_.size() > 0 && !rules().candidates().empty();
}

/// A request fails just before its caller's deadline, so that the caller learns the reason.
void keyed_group::router::give_up_waiting(waiting_message& x) {
  const bool is_refused = is_refusing() && !x.call->is_uncertain();
  const errc code = is_refused               ? errc::unreachable
                    : x.call->is_uncertain() ? errc::timeout
                                             : errc::expired;
  cause_ptr why = make_cause(
      is_refused ? held_back_refusal
                 : "no node has served the key within the deadline: " + why_none(x.call->key()),
      group_.path());
  give_up(std::move(x), code, std::move(why));
}

void keyed_group::router::serve(const std::string& key, bool has_new_route) {
  const auto found = queues_.empty() ? queues_.end() : queues_.find(key);
  if (found == queues_.end()) return;
  ledger_->awaited = true;  // set before the retries, so that no reply is missed
  key_queue& q = found->second;
  for (; !q.messages.empty(); q.messages.erase(q.messages.begin()), q.rounds = 0) {
    auto& [order, x] = *q.messages.begin();
    if (x.event) {
      if (!serve_event(found->first, order, x)) break;
      continue;
    }
    const tick until = x.what->until;
    if (std::exchange(has_new_route, false)) x.call->end_backoff();
    if (until - 1 <= now() || (is_refusing() && !x.call->is_uncertain())) give_up_waiting(x);
    else if (x.call->backoff_until() > now() || !send(x)) break;
    deadlines_.erase({until, order});
  }
  if (!q.messages.empty()) return plan_retry(*found);
  retries_.erase(q.retry);
  queues_.erase(found);
}

void keyed_group::router::serve_all() {
  std::vector<std::string> keys;
  keys.reserve(retries_.size());
  for (const auto& [at, q] : retries_) keys.push_back(q->first);
  for (const std::string& key : keys) serve(key, true);
}

void keyed_group::router::on_replies() {
  ledger_->awaited = !queues_.empty();
  for (const std::string& key : pending_->take_answered()) serve(key, false);
  set_alarm();
}

void keyed_group::router::set_alarm() {
  tick next = 0;
  for (const tick due : {scan_at_, review_at_, retries_.empty() ? 0 : retries_.begin()->first.first,
                         deadlines_.empty() ? 0 : deadlines_.begin()->first.first - 1})
    if (due && (!next || due < next)) next = due;
  if (!next || (alarm_.previous && alarm_.until <= next)) return;
  alarm_.forget();
  alarm_.complete = false;
  group_.cell_->expect(alarm_, std::max(next, now() + 1));
}

void keyed_group::router::on_alarm() {
  if ((scan_at_ && scan_at_ <= now()) || (review_at_ && review_at_ <= now())) review();
  while (!deadlines_.empty() && deadlines_.begin()->first.first - 1 <= now()) {
    const auto due = deadlines_.extract(deadlines_.begin());
    give_up_waiting(due.mapped()->second.messages.extract(due.key().second).mapped());
    serve(std::string{due.mapped()->first}, false);
  }
  while (!retries_.empty() && retries_.begin()->first.first <= now())
    serve(std::string{retries_.begin()->second->first}, false);
  set_alarm();
}

}  // namespace coppice::detail
