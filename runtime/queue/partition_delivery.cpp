// SPDX-License-Identifier: BSD-3-Clause
// How a partition chooses the next messages and sends them to the consumer.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/shape_tree_private.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/queue/delivery_failure_private.hpp>
#include <coppice/runtime/queue/shards/shard_watch_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

/// A partition that waits for a permit polls at this interval, in case the notification is lost.
constexpr tick permit_poll_ms = 1'000;
/// A node that stops opens this queue again if it has to wait for another one.
constexpr tick gate_poll_ms = 100;

/// Reports a successful commit.
class deferred_checkpoint final : public deferred_output {
 public:
  deferred_checkpoint(early_delivery& to, early_delivery::checkpoint commit) noexcept
      : to_(to), commit_(commit) {}
  void release() noexcept override { to_.on_committed(commit_); }
  bool outlives() const noexcept override { return false; }

 private:
  early_delivery& to_;
  const early_delivery::checkpoint commit_;
};

}  // namespace

// ---- dispatching --------------------------------------------------------------------------------

void partition::dispatch() {
  const tick now = here_.now();
  watch_quota();
  forget_explained_deaths();
  watch_predecessor(now);
  scan_outbox(now);
  sweep_reminders();
  report_failing(now);
  const bool gate_closed = is_gate_closed() || limiter_->awaits_build_check || is_moving();
  if (gate_closed && schedule_.size() > 0) wake_at(now + gate_poll_ms);
  const bool is_cut_off = shard_watch_ && !closed_ && !shard_watch_->update(now);
  if (closed_ || state_.paused || !limiter_->consumer || gate_closed || is_cut_off) {
    permits_.withdraw();
    if (reads_.contains(token_.holder())) token_.release(token_.holder());  // it is not read now
    return update_gauges();
  }
  pace_extra_retries(now);
  start_deliveries(now);
  if (const tick due = schedule_.next_due()) wake_at(std::max(due, now + 1));
  read_next();
  update_gauges();
}

void partition::wake_at(tick then) {
  if (alarm_.previous && alarm_.until <= then) return;
  alarm_.forget();
  alarm_.complete = false;
  here_.expect(alarm_, then);
}

void partition::on_alarm() {
  in_turn([this] {
    settle_postponed();
    dispatch();
  });
}

std::int64_t partition::wall_now() const {
  using std::chrono::milliseconds;
  return std::chrono::duration_cast<milliseconds>(wall_time(actor_).time_since_epoch()).count();
}

bool partition::is_gate_closed() const noexcept {
  return here_.home().attempts.is_closed(limiter_->gate_slot);
}

/// Its group wants it on another node, which would run the unfinished deliveries again.
bool partition::is_moving() const noexcept { return here_.are_ticks_held(); }

// ---- delivering ---------------------------------------------------------------------------------

void partition::start_deliveries(tick now) {
  poll_blame_token();
  for (auto next = next_message(now); next; next = next_message(now)) {
    const std::uint64_t uncommitted = engine_.first_uncommitted();
    if (uncommitted != 0 && *next >= uncommitted) return;  // delivered with the next commit
    if (!admit_suspect(*next)) {
      schedule_.suspend(*schedule_.take(now));
      continue;
    }
    const auto how = permits_.request(now);
    const bool must_wait = how == delivery_limiter::entry::wait;
    if (must_wait || how == delivery_limiter::entry::breaker_open) token_.release(*next);
    if (must_wait) return wake_at(now + permit_poll_ms);
    if (how == delivery_limiter::entry::breaker_open)
      return wake_at(std::max(limiter_->next_probe(), now + 1));
    start(*schedule_.take(now), how == delivery_limiter::entry::probe);
  }
  permits_.on_idle();
}

void partition::start(std::uint64_t number, bool probe) {
  auto p = std::make_unique<pending_delivery>(*this, number, probe);
  if (schedule_.find(number)->due == 0 && !is_commit_full() && engine_.take(number, p->what))
    return deliver(std::move(p));
  reads_.add(number, probe);
}

bool partition::pending_delivery::expire(std::int64_t now) {
  if (ms_of(what.event.born) + home.limiter_->spec.time_to_live.count() >= now ||
      home.period_of(*this) != 0)
    return false;
  const clock_trust clock = check_clock(home.here_.home());
  if (clock == clock_trust::unverified) {
    home.retry_later(*this, {retry_decision::kind::postpone, errc::expired}, false,
                     "the node has not yet compared its clock with those of its peers");
    return true;
  }
  if (clock != clock_trust::trusted) return false;
  constexpr const char* why = "the event is older than the queue's time to live";
  // It is no failed attempt, so it does not count against the build that happens to find it.
  record_failure(
      {home.policy_->sweep() ? failure_type::reminder : failure_type::delivery, home.here_, why});
  home.make_dead_letter(*this, errc::expired, false, why);
  return true;
}

bool partition::pending_delivery::give_up_as_poison() {
  if (!home.search_.is_poison(number)) return false;
  const std::string why =
      std::to_string(poison_search::max_deaths) + " processes have died with the event in flight";
  record_delivery_failure(*home.limiter_, home.here_,
                          {{retry_decision::kind::dead_letter, errc::crashed},
                           make_cause(why),
                           home.policy_->sweep() != nullptr});
  home.give_up(*this, errc::crashed, true, why, true);
  return true;
}

void partition::deliver(std::unique_ptr<pending_delivery> owned) {
  pending_delivery& p = *owned;
  event_row& e = p.what.event;
  const partition_schedule::event& known = *schedule_.find(p.number);
  e.key = known.key;  // restores it for a damaged event
  e.born = known.born;
  p.builds = context_of(here_).builds.id();
  if (take_late_success(p)) return settle(p, errc{}, true, nullptr);
  const std::int64_t now = wall_now();
  if (p.expire(now) || p.give_up_as_poison()) return;
  if (known.due == 0 && p.is_activity() && p.delay_restart()) return;
  if (!schemas_.contains(e.shape) || e.body.empty())
    return reject(p, "the stored event is damaged");
  const schema_table::verdict& verdict = schemas_.verdict_on(e.shape);
  if (!verdict.conflict.empty() && !is_well_formed(schemas_.at(e.shape).shape))
    return reject(p, "it cannot be read: " + verdict.conflict);
  if (!e.caller.empty() && !policy_->results())
    return await_other_build(p, "it is an activity, but this build has a queue with its id");
  if (!verdict.conflict.empty())
    return await_other_build(p, "it cannot be read: " + verdict.conflict);
  // Without names an inserted field looks like an appended one.
  if (verdict.newer && schemas_.at(e.shape).names.empty())
    return await_other_build(
        p, "it has fields that this build does not know, and waits for a newer build");
  reader from = bounded_reader(e.body);
  request* const what = decode_delivery(e, from);
  if (!what && !bounded_reader(e.body).skip())
    return reject(p, std::string{"it is damaged: "} + from.failure());
  if (!what) return await_other_build(p, std::string{"it cannot be read: "} + from.failure());
  // An activity is ordered by its caller, whatever the key of its event is.
  if (e.caller.empty()) p.route = policy_->route(*what, e.key);
  if (p.route.conflict) {
    destroy(what);
    return reject(p, p.route.conflict);
  }
  if (shard_watch_ && !shard_watch_->admit(p, *what)) return destroy(what);
  if (search_.is_active()) {
    touch();
    search_.on_started(p.number);
  }
  if (known.due == 0) limiter_->observe_delay(now - ms_of(e.born) - e.born_ms);
  send(std::move(owned), what);
  if (known.receiver != partition_schedule::no_receiver) send_followers(p);
}

owned_span partition::trace_origin(const event_row& e) const {
  return here_.home().traces->resume(unpack_context(e.trace), span_kind::consumer);
}

request* partition::decode_delivery(const event_row& e, reader& from) const {
  const trace_scope scope{trace_origin(e)};
  request* const x = limiter_->event.wire->decode_request(from);
  if (x && x->trace) policy_->name_span(*x);
  return x;
}

void partition::send(std::unique_ptr<pending_delivery> owned, request* what) {
  pending_delivery& p = *owned.release();
  p.slot = in_flight_.size();
  in_flight_.push_back(&p);
  limiter_->last_numbers[names_.index()].store(state_.last, std::memory_order_relaxed);
  const event_row& e = p.what.event;
  const tick timeout = limiter_->spec.attempt_timeout.count();
  call_mark mark{.from = {}, .lane = names_.name(), .event = p.number};
  // A durable worker's delivery log keeps no replies, and expects the order of the event's key.
  if (!e.caller.empty()) mark.lane = {};
  delivery_progress told = ledger_.progress_for(p.number, p.route.receiver);
  const bool waits = !make_early(p, told) && context_of(here_).rules.settle_first;
  mark_position(mark, told);
  told.key = p.route.key;
  told.follows = p.follows;
  mark.delivery =
      std::make_shared<attempt>(here_.home(), limiter_->gate_slot, timeout, std::move(told));
  if (schemas_.verdict_on(e.shape).newer) {
    const stored_schema of = schemas_.at(e.shape);
    mark.original = std::make_shared<const original_message>(
        original_message{std::string{of.shape}, std::string{of.names}, std::string{e.body}});
  }
  // The wait of a suspected poison message does not grow, because it blocks the other suspects.
  const tick longest = p.past.causes.empty() || search_.is_listed(p.number)
                           ? start_wait(limiter_->spec, {}, 0)
                           : start_wait(limiter_->spec, p.past, wall_now() - ms_of(e.born));
  const tick may_wait = context_of(here_).rules.waiting_is_no_attempt ? longest : timeout;
  request* const ready =
      p.timer.prepare(here_, limiter_->consumer.get(), what, p, mark, here_.deadline_in(may_wait));
  if (!ready) return;  // its answer is on the way
  if (outcome_memory& earlier = limiter_->outcomes;
      earlier.is_active(here_.now()) &&
      earlier.answer_or_watch(*ready, {names_.index(), p.number, route_hash(e.body) + e.born},
                              p.past.failures + p.past.extra_failures, here_.now()))
    return;
  if (waits) hold(new deferred_send{limiter_->consumer, ready});
  else limiter_->consumer->ask(ready);
}

/// The delivery is no longer in flight.
std::unique_ptr<partition::pending_delivery> partition::remove_in_flight(
    pending_delivery& p) noexcept {
  if (p.is_stalled) permits_.reclaim_stalled();
  in_flight_[p.slot] = in_flight_.back();
  in_flight_[p.slot]->slot = p.slot;
  in_flight_.pop_back();
  return std::unique_ptr<pending_delivery>{&p};
}

void partition::give_back(std::uint64_t number) {
  schedule_.give_back(number);
  end_search(number, false);
  limiter_->give_back();
}

// ---- early delivery -----------------------------------------------------------------------------
// Deliveries that do not wait for the partition's next commit: the shell around `early_delivery`.

/// Called before a commit. The changes of a suspended turn are not part of that commit.
void partition::watch_commit() {
  if (!early_.is_enabled() || early_.is_committing() || record_.in_turn()) return;
  record_.defer_to_commit(new deferred_checkpoint{
      early_, early_.begin_commit(state_.last, ledger_.floor(), here_.now())});
}

/// If `p` may be sent at once, reduces `progress` to what is committed and returns true.
bool partition::make_early(const pending_delivery& p, delivery_progress& progress) const {
  if (search_.is_listed(p.number) || p.probe || has_position(p.number) ||
      !early_.allows(p.number, p.what.event.key, schedule_.in_flight(), here_.now()))
    return false;
  progress = {
      .floor = early_.committed_floor(), .origin = progress.origin, .previous = progress.previous};
  return true;
}

// ---- fairness -----------------------------------------------------------------------------------
// What keeps one receiver's trouble from delaying the others, besides the order of
// `partition_schedule`. See "Fairness" in docs/internals/queues.md.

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

// ---- runs ---------------------------------------------------------------------------------------
// An inbox sends consecutive messages of one sender to one receiver together, so that they share
// their commits. See "Runs" in docs/internals/outbox.md.

void partition::send_followers(pending_delivery& first) {
  std::uint32_t left = schedule_.run_length(first.number);
  // An exception makes the uncommitted handlers of a run repeat, which one attempt must not cause.
  if (left == 0 || limiter_->spec.retry.max_attempts == 1 || search_.is_active() ||
      ledger_.origin_of(first.number) || limiter_->outcomes.is_active(here_.now()))
    return;
  for (pending_delivery* last = &first; last && left > 0; --left) last = send_follower(*last);
}

/// A message that needs any special treatment waits until it is the first of its key.
partition::pending_delivery* partition::send_follower(pending_delivery& last) {
  constexpr std::size_t max_body_bytes = std::size_t{16} << 10;
  const std::uint64_t number = schedule_.follower_of(last.number),
                      uncommitted = engine_.first_uncommitted();
  if (number == 0 || (uncommitted != 0 && number >= uncommitted) || ledger_.origin_of(number))
    return nullptr;
  auto p = std::make_unique<pending_delivery>(*this, number, false);
  if (!engine_.take(number, p->what)) return nullptr;
  const event_row& e = p->what.event;
  const std::int64_t age = wall_now() - ms_of(e.born);
  if (e.shape != last.what.event.shape || e.body.size() > max_body_bytes ||
      age > limiter_->spec.time_to_live.count() || !limiter_->try_enter())
    return nullptr;
  reader from = bounded_reader(e.body);
  request* const what = decode_delivery(e, from);
  if (!what) {
    limiter_->give_back();
    return nullptr;
  }
  p->route = policy_->route(*what, e.key);
  p->builds = last.builds;
  p->consumer_shard = last.consumer_shard;
  p->consumer_key = last.consumer_key;
  p->follows = last.number;
  last.follower = number;
  followers_.try_emplace(number);
  schedule_.take_follower(number);
  limiter_->observe_delay(age - e.born_ms);
  send(std::move(p), what);
  return in_flight_.back();
}

/// A follower that was refused, or whose predecessor has failed, uses no attempt. If it was
/// applied, the receiver recognises its next delivery.
void partition::settle_in_order(delivery_outcome next) {
  if (const auto early = followers_.find(next.delivery->number); early != followers_.end()) {
    early->second = std::move(next);
    return;
  }
  for (;;) {
    const pending_delivery& p = *next.delivery;
    auto follower = followers_.extract(p.follower);
    const bool has_failed = next.code != errc{};
    if (has_failed && follower) {
      const auto running = std::ranges::find(in_flight_, p.follower, &pending_delivery::number);
      (follower.mapped() ? *follower.mapped()->delivery : **running).follows_failure = true;
    }
    if (p.follows != 0 && ((has_failed && (!next.begun || p.follows_failure)) ||
                           schedule_.find(p.number)->is_following)) {
      give_back(p.number);
    } else {
      if (has_failed) schedule_.on_failure(p.number);
      settle_or_postpone(std::move(next.delivery), next.code, next.begun, std::move(next.why));
    }
    if (!follower || !follower.mapped()) return;
    next = std::move(*follower.mapped());
  }
}

void partition::abandon_runs() {
  for (const auto& [number, outcome] : std::exchange(followers_, {}))
    if (outcome) give_back(number);
}

}  // namespace coppice::detail
