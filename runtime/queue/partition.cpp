// SPDX-License-Identifier: BSD-3-Clause
// Delivery of a partition's events to the consumer, and their outcomes.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/replaced_process_private.hpp>
#include <coppice/runtime/queue/broker/stream_ledger_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/partition_loader_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// A partition that waits for a permit polls at this interval, in case the notification is lost.
constexpr tick permit_poll_ms = 1'000;
/// A node that stops opens this queue again if it has to wait for another one.
constexpr tick gate_poll_ms = 100;

/// A full consumer may have room at any time. Its messages are retried after a second, or more
/// slowly if a partition would otherwise make more than some hundred retries a second.
queue_spec for_full_consumer(queue_spec spec, std::size_t awaiting_retry) {
  constexpr tick shortest = 1'000, longest = 30'000, per_message = 4;
  const std::chrono::milliseconds delay{
      std::clamp(per_message * static_cast<tick>(awaiting_retry), shortest, longest)};
  spec.retry.most = std::min(spec.retry.most, delay);
  return spec;
}

/// Makes a node that stops wait until the outcome of a delivery is committed.
class deferred_outcome final : public deferred_output {
 public:
  deferred_outcome(attempt_gate& gate, attempt_gate::slot queue) noexcept
      : gate_(gate), queue_(queue) {
    gate_.count(queue_, 1);
  }
  ~deferred_outcome() override { gate_.count(queue_, -1); }
  void release() noexcept override {}
  bool outlives() const noexcept override { return false; }

 private:
  attempt_gate& gate_;
  const attempt_gate::slot queue_;
};

}  // namespace

partition::partition(const actor_base& who, persister& record, partition_state& state,
                     std::shared_ptr<delivery_limiter> limiter)
    : actor_(who),
      here_(cell_of::get(who)),
      record_(record),
      state_(state),
      limiter_(std::move(limiter)),
      names_(limiter_->spec.id, record.key(), record.record()),
      policy_(limiter_->source.make_policy(*limiter_, here_, names_.index())),
      schedule_(context_of(here_).rules.share_permits),
      engine_(names_.prefix(), state.gone, context_of(here_).limits),
      letters_(context_of(here_).limits.background_interval_ms),
      loader_(std::make_unique<partition_loader>(names_.prefix(), limiter_->spec, *policy_, engine_,
                                                 context_of(here_).limits.rows_per_load)),
      adoption_(policy_->rows_to_adopt()),
      streams_(std::make_unique<stream_table>()),
      permits_(*limiter_, cell_ptr{&here_}),
      early_(policy_->early_window()),
      token_(queue_registry::of(here_.home()).is_blame_token_taken),
      random_(here_.home().clock.rouse
                  ? std::random_device{}()
                  : static_cast<std::minstd_rand::result_type>(here_.home().seed ^ here_.number())),
      monitor_(*limiter_, here_.home().health) {
  record_.set_commit_hook(this);
  if (policy_->gathers_commits()) record_.always_gather();
  if (context_of(here_).nodes > 1 && !policy_->own_capacity()) quota_.emplace(limiter_->spec.most);
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<wait&>(w).owner->on_alarm(); };
}

partition::~partition() {
  token_.release(token_.holder());
  release();
  limiter_->messages -= schedule_.size();
  limiter_->dead_letters -= letters_.size();
  monitor_.set_active(false);
  alarm_.forget();
  permits_.return_all(schedule_.in_flight());
}

std::int64_t partition::wall_now() const {
  using std::chrono::milliseconds;
  return std::chrono::duration_cast<milliseconds>(wall_time(actor_).time_since_epoch()).count();
}

// ---- delivering ---------------------------------------------------------------------------------

/// Takes back what is being read and what no handler has started.
void partition::close() {
  closed_ = true;
  monitor_.set_active(false);
  release();
  permits_.withdraw();
  while (const auto number = reads_.after(0)) {
    reads_.remove(*number);
    give_back(*number);
  }
  abandon_runs();
  for (pending_delivery* const p : std::vector{in_flight_})
    if (p->timer.withdraw()) give_back(remove_in_flight(*p)->number);
}

bool partition::is_busy() const noexcept {
  return (!in_flight_.empty() || !postponed_.empty()) && !here_.home().attempts.has_expired();
}

bool partition::is_gate_closed() const noexcept {
  return here_.home().attempts.is_closed(limiter_->gate_slot);
}

void partition::give_back(std::uint64_t number) {
  schedule_.give_back(number);
  end_search(number, false);
  limiter_->give_back();
}

void partition::dispatch() {
  const tick now = here_.now();
  if (!letters_.empty()) wake_at(std::max(letters_.next_expiry(), now + 1));
  watch_quota();
  forget_explained_deaths();
  watch_predecessor(now);
  scan_outbox(now);
  sweep_reminders();
  const bool gate_closed = is_gate_closed();
  if (gate_closed && schedule_.size() > 0) wake_at(now + gate_poll_ms);
  if (closed_ || state_.paused || !limiter_->consumer || gate_closed) {
    permits_.withdraw();
    if (reads_.contains(token_.holder())) token_.release(token_.holder());  // it is not read now
    return update_gauges();
  }
  start_deliveries(now);
  if (const tick due = schedule_.next_due()) wake_at(std::max(due, now + 1));
  read_next();
  update_gauges();
}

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

void partition::deliver(std::unique_ptr<pending_delivery> owned) {
  pending_delivery& p = *owned;
  event_row& e = p.what.event;
  const partition_schedule::event& known = *schedule_.find(p.number);
  e.key = known.key;  // restores it for a damaged event
  e.born = known.born;
  const std::int64_t now = wall_now();
  if (ms_of(e.born) + limiter_->spec.life.count() < now && period_of(p) == 0) {
    const clock_trust clock = check_clock(here_.home());
    if (clock == clock_trust::trusted)
      return make_dead_letter(p, errc::expired, false,
                              "the event is older than the queue's time to live");
    if (clock == clock_trust::unverified)
      return retry_later(p, {retry_decision::kind::postpone, errc::expired}, false,
                         "the node has not yet compared its clock with those of its peers");
  }
  if (search_.is_poison(p.number))
    return give_up(
        p, errc::crashed, true,
        std::to_string(poison_search::max_deaths) + " processes have died with the event in flight",
        true);
  if (!schemas_.contains(e.shape) || e.body.empty())
    return make_dead_letter(p, errc::invalid, false, "the stored event is damaged");
  const schema_table::verdict& verdict = schemas_.verdict_on(e.shape);
  if (!verdict.conflict.empty())
    return make_dead_letter(p, errc::invalid, false, "it cannot be read: " + verdict.conflict);
  // Without names an inserted field looks like an appended one.
  if (verdict.newer && schemas_.at(e.shape).names.empty())
    return retry_later(p, {retry_decision::kind::postpone, errc::later}, false,
                       "it has fields that this build does not know, and waits for a newer build");
  reader from = bounded_reader(e.body);
  request* const what = decode_delivery(e, from);
  if (!what)
    return make_dead_letter(
        p, errc::invalid, false,
        std::string{limiter_->event_schema.with_all_versions ? "it cannot be read: "
                                                             : "it is damaged: "} +
            from.failure());
  p.route = policy_->route(*what, e.key);
  if (p.route.conflict) {
    destroy(what);
    return make_dead_letter(p, errc::invalid, false, p.route.conflict);
  }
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
  const tick timeout = limiter_->spec.each.count();
  call_mark mark{.from = {}, .lane = names_.name(), .event = p.number};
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
                              p.past.failures, here_.now()))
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

void partition::answered(pending_delivery& p) {
  if (context_of(here_).rules.waiting_is_no_attempt && p.timer.extend(p)) {
    if (!p.timer.get()->is_running()) on_stalled(p);
    return;
  }
  std::unique_ptr<pending_delivery> owned = remove_in_flight(p);
  errc code = errc::timeout;
  bool begun = true;
  cause_ptr why;
  if (const request* const r = p.answer) {
    code = r->status;
    begun = r->stage != request_stage::waiting && r->stage != request_stage::replayed;
    if (r->failed()) why = r->type->event->wire->failure(r);
  } else if (p.timer.expired_waiting()) {
    code = errc::expired;
    begun = false;
    why = make_cause("the consumer is busy and has not started handling the event");
  } else {
    why = make_cause("the consumer did not reply within the attempt timeout");
  }
  if (code != errc{} && !has_position(p.number)) ledger_.report_again(p.timer.get()->progress);
  in_turn([&] {
    if (is_gate_closed()) hold(new deferred_outcome{here_.home().attempts, limiter_->gate_slot});
    settle_in_order({std::move(owned), code, begun, std::move(why)});
    dispatch();
  });
}

void partition::settle(pending_delivery& p, errc code, bool begun, const cause_ptr& why) {
  if (code == errc{}) {
    monitor_.on_handled(here_.now());
    finish(p);
    settle_position(p.number);
    return settle_permanently(p.number, p.route.receiver);
  }
  code = policy_->classify_failure(code, begun);
  if (code == errc::later && !begun && is_gate_closed()) return give_back(p.number);
  std::string text = why ? to_string(why) : std::string{};
  if (p.is_for_successor(code, text)) return p.leave_to_successor(text);
  const bool killed_nodes =
      p.answer && ((code == errc::crashed && p.answer->stage == request_stage::lost) ||
                   (code == errc::quarantined && p.answer->stage == request_stage::declined));
  const retry_decision next = decide_retry(limiter_->spec, p.past,
                                           {.code = code,
                                            .executed = begun,
                                            .started = p.timer.get()->has_started(),
                                            .killed_nodes = killed_nodes});
  using kind = retry_decision::kind;
  if (next.what == kind::retry || next.what == kind::dead_letter) limiter_->failures.add(1);
  if (next.what == kind::dead_letter)
    return give_up(p, next.code, begun, std::move(text), killed_nodes);
  retry_later(p, next, begun && next.what == kind::retry, std::move(text));
}

bool partition::pending_delivery::is_for_successor(errc code, const std::string& why) const {
  if (why.find(replaced_process_reason(context_of(home.here_).node)) == std::string::npos)
    return false;
  if (code == errc::later) return true;  // the delivery itself was refused
  // The handler has run, so it repeats only while another process competes for the queue.
  return home.limiter_->spec.retry.tries > 1 &&
         home.limiter_->outcomes.is_active(home.here_.now()) &&
         why.find(refusing_process(home.here_.home())) != std::string::npos;
}

/// A replaced process serves every partition, because its peers refuse it. If it committed its
/// quick failures, they would win against the owner's slower successes, and use up the attempts.
void partition::pending_delivery::leave_to_successor(const std::string& why) const {
  constexpr tick retry_ms = 30'000;
  const tick now = home.here_.now();
  log(home.actor_, log_level::warning, "a message is left to another process",
      {{"queue", home.limiter_->spec.id}, {"why", why}});
  home.schedule_.suspend(number);
  home.end_search(number, false);
  home.limiter_->leave(now, delivery_limiter::outcome::answered, probe, home.random_());
  auto* const retry = new pending_delivery{home, number, false};
  retry->resume = [](waiting& w) {
    const std::unique_ptr<pending_delivery> due{static_cast<pending_delivery*>(&w)};
    due->home.schedule_.resume(due->number);
    due->home.on_alarm();
  };
  home.here_.expect(*retry, now + retry_ms);
}

void partition::acknowledge(std::uint64_t number) {
  block_log::pieces gone;
  engine_.acknowledge(number, gone);
  add(std::move(gone));
}

/// Removes an event that was handled or has become a dead letter.
void partition::finish(const pending_delivery& p) {
  touch();
  if (schedule_.find(p.number)->due != 0) erase(names_.row_key('t', p.number));
  else acknowledge(p.number);
  early_.on_outcome(schedule_.find(p.number)->key);
  schedule_.end(p.number);
  end_search(p.number, true);
  --limiter_->messages;
  if (quota_) quota_->shrink(schedule_.size());
  limiter_->leave(here_.now(), delivery_limiter::outcome::answered, p.probe, random_());
}

void partition::retry_later(pending_delivery& p, retry_decision how, bool begun, std::string why) {
  retry_record& t = p.past;
  const bool was_refused = is_polled_refusal(how.code) && !begun;
  const reminder_timing reminder{period_of(p), policy_->early_by(why)};
  const std::int64_t pause = schedule_retry(
      was_refused ? for_full_consumer(limiter_->spec, schedule_.awaiting_retry()) : limiter_->spec,
      t, how, {wall_now(), 1, static_cast<std::uint8_t>(how.code), begun, std::move(why)},
      ms_of(p.what.event.born) + p.what.event.born_ms, random_(), reminder);
  block_writer own;
  own.add(p.what.event);
  t.event = own.take();
  touch();
  if (schedule_.find(p.number)->due == 0) acknowledge(p.number);
  write(names_.row_key('t', p.number), t);
  if (how.code == errc::overloaded) schedule_.on_shed(p.number, here_.now());
  schedule_.retry_at(p.number, here_.now() + pause);
  end_search(p.number, false);
  limiter_->leave(here_.now(), outcome_for_limiter(how), p.probe, random_());
}

// ---- time ---------------------------------------------------------------------------------------

void partition::wake_at(tick then) {
  if (alarm_.previous && alarm_.until <= then) return;
  alarm_.forget();
  alarm_.complete = false;
  here_.expect(alarm_, then);
}

void partition::on_alarm() {
  in_turn([this] {
    settle_postponed();
    expire_letters();
    dispatch();
  });
}

/// A message is due when it was enqueued or its retry delay has passed, unless it waits behind
/// another one with its key. It waits until its handler starts.
void partition::update_health() {
  const tick now = here_.now();
  const auto ready = schedule_.peek(0);  // leaves the retries where they are
  const tick retry_due = schedule_.next_due();
  if (!ready && in_flight_.empty()) return monitor_.report_idle(retry_due);
  if (now >= monitor_.next_backlog_report()) {
    const std::int64_t wall = wall_now();
    tick oldest = retry_due != 0 ? std::min(retry_due, now) : now;
    const auto consider = [&](std::uint64_t number) {
      const partition_schedule::event& e = *schedule_.find(number);
      oldest = std::min(oldest, e.due != 0 ? e.due : now - (wall - ms_of(e.born)));
    };
    if (ready) consider(*ready);
    for (const pending_delivery* const p : in_flight_)
      if (!p->timer.get()->is_running()) consider(p->number);
    monitor_.report_backlog(oldest, now);
  }
  wake_at(monitor_.next_backlog_report());
}

void partition::update_gauges() {
  update_health();
  monitor_.set_active(!closed_ && !state_.paused);
  monitor_.update(schedule_, letters_.size(), state_.paused, here_.now());
}

}  // namespace coppice::detail
