// SPDX-License-Identifier: BSD-3-Clause
// What a partition does with the outcome of a delivery: it finishes the message, schedules a retry
// or makes a dead letter. The death of the process is an outcome, too.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/early_reminder_private.hpp>
#include <coppice/runtime/durable/replaced_process_private.hpp>
#include <coppice/runtime/queue/delivery_failure_private.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/runtime/queue/outbox/reminder_sweep_private.hpp>
#include <coppice/runtime/queue/shards/shard_watch_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

constexpr tick token_poll_ms = 100;

/// A full consumer may have room at any time. Its messages are retried after a second, or more
/// slowly if a partition would otherwise make more than some hundred retries a second.
queue_options for_full_consumer(queue_options spec, std::size_t awaiting_retry) {
  constexpr tick shortest = 1'000, longest = 30'000, per_message = 4;
  const std::chrono::milliseconds delay{
      std::clamp(per_message * static_cast<tick>(awaiting_retry), shortest, longest)};
  spec.retry.max_delay = std::min(spec.retry.max_delay, delay);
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

// ---- outcomes -----------------------------------------------------------------------------------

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
    const request_stage reached = r->final_stage();
    begun = reached != request_stage::waiting && reached != request_stage::replayed;
    if (r->failed()) why = r->type->event->wire->failure(r);
  } else if (p.timer.expired_waiting()) {
    code = errc::expired;
    begun = false;
    why = make_cause("the consumer is busy and has not started handling the event");
  } else {
    why = make_cause("the consumer did not reply within the attempt timeout");
    listen_for_late_reply(p);
  }
  if (code != errc{}) note_failed_attempt(p);
  if (code != errc{} && !has_position(p.number)) ledger_.report_again(p.timer.get()->progress);
  in_turn([&] {
    if (is_gate_closed()) hold(new deferred_outcome{here_.home().attempts, limiter_->gate_slot});
    settle_in_order({std::move(owned), code, begun, std::move(why)});
    dispatch();
  });
}

void partition::settle(pending_delivery& p, errc code, bool begun, const cause_ptr& why) {
  const bool is_extra = failed_->is_extra(p.number);
  if (code == errc{} || take_late_success(p)) {
    if (is_extra) end_extra_delivery(p, errc{}, true);
    monitor_.on_handled(here_.now());
    overtake_letters(p.what.event.key, p.number);
    return_reply(p);
    finish(p);
    settle_position(p.number);
    return settle_permanently(p.number, p.route.receiver);
  }
  if (code == errc::later && !begun && is_gate_closed()) return give_back(p.number);
  std::string text = why ? to_string(why) : std::string{};
  if (p.is_for_successor(code, why)) return p.leave_to_successor(text);
  if ((!begun || (p.answer && p.answer->final_stage() == request_stage::declined)) &&
      (code == errc::unknown_event || find_cause(cause_kind::unreadable_event, why)))
    return await_other_build(p, std::move(text));
  // The message is not to blame if the handler has passed on the refusal of its own request, or
  // if the crash of another handler has interrupted it.
  if (begun && limiter_->spec.retry.max_attempts > 1 &&
      (find_cause(cause_kind::low_memory, why) ||
       find_cause(cause_kind::other_delivery_crashed, why)))
    code = errc::later;
  if (begun && shard_watch_ && shard_watch_->explains(p, code, why)) code = errc::later;
  const bool killed_nodes =
      p.answer &&
      ((code == errc::crashed && p.answer->final_stage() == request_stage::lost) ||
       (code == errc::quarantined && p.answer->final_stage() == request_stage::declined));
  const bool is_permanent = find_cause(cause_kind::erased_caller, why) != nullptr;
  p.early_by = time_until_reminder(why);
  const retry_decision next = decide_retry(limiter_->spec, p.past,
                                           {.code = code,
                                            .executed = begun,
                                            .started = p.timer.get()->has_started(),
                                            .killed_nodes = killed_nodes,
                                            .is_permanent = is_permanent});
  if (is_extra) {
    count_if_newly_unreadable(here_, p.past, why);
    return fail_extra_retry(p, next, begun, std::move(text));
  }
  using kind = retry_decision::kind;
  if (p.early_by == 0)  // an early reminder only waits
    record_delivery_failure(*limiter_, here_, {next, why, policy_->sweep() != nullptr});
  if (next.what == kind::dead_letter)
    return give_up(p, next.code, begun, std::move(text), killed_nodes);
  retry_later(p, next, begun && next.what == kind::retry, std::move(text));
}

bool partition::pending_delivery::is_for_successor(errc code, const cause_ptr& why) const {
  const cause* const refusal = find_replaced_process(why, context_of(home.here_).node);
  if (!refusal) return false;
  if (code == errc::later) return true;  // the delivery itself was refused
  // The handler has run, so it repeats only while another process competes for the queue.
  return home.limiter_->spec.retry.max_attempts > 1 &&
         home.limiter_->outcomes.is_active(home.here_.now()) &&
         is_refused_by(*refusal, home.here_.home());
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
  failed_->erase(p.number);
  end_search(p.number, true);
  free_room();
  if (p.has_permit)
    limiter_->leave(here_.now(), delivery_limiter::outcome::answered, p.probe, random_());
}

/// The message will not be delivered under this number again.
void partition::settle_permanently(std::uint64_t number, std::uint64_t receiver) {
  if (ledger_.origin_of(number)) erase(names_.row_key('o', number));
  ledger_.settle(number, receiver);
  late_listeners_.erase(number);
}

void partition::retry_later(pending_delivery& p, retry_decision how, bool begun, std::string why) {
  if (failed_->is_extra(p.number)) return fail_extra_retry(p, how, begun, std::move(why));
  retry_record& t = p.past;
  t.builds = p.builds;
  const bool was_refused = is_polled_refusal(how.code) && !begun;
  const reminder_timing reminder{period_of(p), p.early_by};
  const std::int64_t pause = schedule_retry(
      was_refused ? for_full_consumer(limiter_->spec, schedule_.awaiting_retry()) : limiter_->spec,
      t, how, {wall_now(), 1, static_cast<std::uint8_t>(how.code), begun, std::move(why)},
      ms_of(p.what.event.born) + p.what.event.born_ms, random_(), reminder);
  store_retry(p, how, pause);
}

/// The message blocks its key, and uses no attempt. It is not counted among the queue's failures,
/// or a deployment would be rolled back because its old nodes cannot read the new messages.
void partition::await_other_build(pending_delivery& p, std::string why) {
  const cause_ptr reason = p.answer ? p.answer->type->event->wire->failure(p.answer)
                                    : cause_of_kind(cause_kind::unreadable_event, why);
  if (failed_->is_extra(p.number)) {
    count_if_newly_unreadable(here_, p.past, reason);
  } else {
    count_if_unreadable(here_, reason);
    record_failure({policy_->sweep() ? failure_type::reminder : failure_type::delivery, here_,
                    name(errc::invalid), reason});
  }
  retry_later(p, {retry_decision::kind::postpone, errc::invalid}, false, std::move(why));
}

void partition::store_retry(pending_delivery& p, retry_decision how, tick delay) {
  block_writer own;
  own.add(p.what.event);
  p.past.event = own.take();
  touch();
  if (schedule_.find(p.number)->due == 0) acknowledge(p.number);
  write(names_.row_key('t', p.number), p.past);
  failed_->record(p.number, p.past, here_.now(), wall_now());
  if (report_.number == p.number) report_.is_outdated = true;
  if (how.code == errc::overloaded) schedule_.on_shed(p.number, here_.now());
  schedule_.retry_at(p.number, here_.now() + delay);
  end_search(p.number, false);
  limiter_->leave(here_.now(), outcome_for_limiter(how), p.probe, random_());
}

// ---- late replies -------------------------------------------------------------------------------
// A timeout does not stop the handler, so it only schedules a retry. The handler's success still
// finishes the message.

void partition::listen_for_late_reply(const pending_delivery& p) {
  constexpr std::size_t max_listeners = 1'024;  // some handlers never reply
  if (late_listeners_.size() == max_listeners) late_listeners_.erase(late_listeners_.begin());
  late_listeners_.emplace(p.number, std::make_unique<late_listener>(p));
}

/// The success becomes the outcome of the message's next delivery. A retry that is running ends
/// first, so that the key's next message does not start beside it.
void partition::on_late_reply(late_listener& of) {
  const std::uint64_t number = of.number;
  if (of.answer->failed()) {
    auto at = late_listeners_.lower_bound(number);
    while (at->second.get() != &of) ++at;
    late_listeners_.erase(at);
    return;
  }
  in_turn([&] {
    const auto retry = std::ranges::find(in_flight_, number, &pending_delivery::number);
    if (letters_.contains(number)) {
      monitor_.on_handled(here_.now());
      if (const letter_origin* const origin = ledger_.origin_of(number))
        overtake_letters(origin->key, number);
      settle_position(number);
      erase(remove_letter(number));
    } else if (retry != in_flight_.end()) {
      if ((*retry)->timer.withdraw())
        settle_in_order({remove_in_flight(**retry), errc::later, false, nullptr});
    } else if (schedule_.is_delayed(number, here_.now())) {
      schedule_.end_delay(number, here_.now());
    }
    dispatch();
  });
}

bool partition::take_late_success(pending_delivery& p) {
  for (auto [at, end] = late_listeners_.equal_range(p.number); at != end; ++at) {
    if (!at->second->answer) continue;
    std::swap(p.answer, at->second->answer);
    p.route.receiver = at->second->receiver;
    late_listeners_.erase(p.number);
    return true;
  }
  return false;
}

// ---- making dead letters ------------------------------------------------------------------------

/// A message that was not yet due keeps waiting, because the build may be rolled back.
void partition::reject(pending_delivery& p, std::string why) {
  if (failed_->is_extra(p.number)) return await_other_build(p, std::move(why));
  record_delivery_failure(*limiter_, here_,
                          {{retry_decision::kind::dead_letter, errc::invalid},
                           cause_of_kind(cause_kind::unreadable_event, why),
                           policy_->sweep() != nullptr});
  make_dead_letter(p, errc::invalid, false, std::move(why));
}

void partition::overtake_letters(std::uint32_t key, std::uint64_t number) {
  const std::uint64_t letter = ledger_.overtake(key, number);
  if (letter == 0) return;
  touch();
  write(names_.row_key('o', letter), *ledger_.origin_of(letter));
}

void partition::make_dead_letter(pending_delivery& p, errc code, bool begun, std::string why) {
  if (return_failure(p, code, why)) {
    finish(p);
    return settle_permanently(p.number);
  }
  store_letter(p.number, p, code, begun, std::move(why));
  finish(p);
}

void partition::store_letter(std::uint64_t number, const pending_delivery& p, errc code, bool begun,
                             std::string why) {
  const std::int64_t now = wall_now();
  retry_record past{.causes = p.past.causes};
  add_cause(past, {now, 1, static_cast<std::uint8_t>(code), begun, std::move(why)});
  block_writer own;
  own.add(p.what.event);
  const std::uint32_t tries = p.past.tries + (begun || code == errc::failed);
  dead_event l{{number, ms_of(p.what.event.born), now, tries, std::move(past.causes)}, own.take()};
  const trace_scope for_the_log{p.what.event.trace.empty() ? owned_span{}
                                                           : trace_origin(p.what.event)};
  log(actor_, log_level::warning, "an event is no longer retried: it is a dead letter",
      {{"queue", limiter_->spec.id},
       {"number", letter_number(number, names_.index())},
       {"why", l.what.causes.back().why}});
  touch();
  write(names_.letter_key(number, seconds_of(now)), l);
  letters_.emplace(number, seconds_of(now));
  if (!ledger_.origin_of(number)) {
    const letter_origin origin{number, p.what.event.key};
    ledger_.track(number, origin);
    write(names_.row_key('o', number), origin);
  }
  ++limiter_->messages;
}

// ---- periodic reminders -------------------------------------------------------------------------
// What keeps a periodic reminder going: after its last attempt, and after a clock was corrected.

/// A retried dead letter is only a copy, and would otherwise double the reminder.
std::int64_t partition::period_of(const pending_delivery& p) const {
  return ledger_.origin_of(p.number) ? 0 : policy_->period_of(p.what.event.body);
}

/// The actor writes a reminder's next row only when its handler succeeds. Until then this message
/// serves all later periods, and a copy of it shows the failure.
void partition::give_up(pending_delivery& p, errc code, bool begun, std::string why,
                        bool kills_process) {
  if (kills_process && code == errc::crashed && here_.home().screen)
    why.insert(0, here_.home().screen->recent_stalls());
  if (period_of(p) == 0) return make_dead_letter(p, code, begun, std::move(why));
  if (p.past.tries < limiter_->spec.retry.max_attempts) {
    touch();
    store_letter(++state_.last, p, code, begun, why);
    p.past.tries = limiter_->spec.retry.max_attempts;
  }
  if (kills_process) end_search(p.number, true);
  retry_later(p, {retry_decision::kind::retry, code, kills_process}, begun, std::move(why));
}

void partition::sweep_reminders() {
  reminder_sweep* const sweep = policy_->sweep();
  if (!sweep || closed_) return;
  if (auto question = sweep->question(here_.now(), wall_now()))
    scan_to_adopt(
        reachable_store(), std::move(*question),
        [this](const store::record& page) { adopt_swept(page); }, true);
  if (const tick next = sweep->next_read()) wake_at(next);
}

/// The actor sets a reminder that it finds too far ahead for an earlier period.
void partition::adopt_swept(const store::record& page) {
  reminder_sweep* const sweep = policy_->sweep();
  if (record_.may_suspend() || closed_) return sweep->discard();  // as in `adopt`
  const std::vector<store::piece> ahead = sweep->take(page, here_.now(), wall_now());
  for (const store::piece& row : ahead) {
    if (context_of(here_).rules.adopt_swept_reminders) {
      adopt_row(row);
    } else {
      touch();
      erase(row.key);
    }
  }
  if (!ahead.empty())
    log(actor_, log_level::warning,
        "periodic reminders were scheduled by a wall clock that was ahead, and are resumed",
        {{"queue", limiter_->spec.id}, {"reminders", ahead.size()}});
}

// ---- poison messages ----------------------------------------------------------------------------
// Whether a partition's last owner has died: the shell around `poison_search` and `blame_token`.
//
// A new owner often opens the partition before the old one has shut down, and then the old one can
// no longer write the record. It writes a release note beside the record instead.

void partition::take_over() {
  owns_ = true;
  const std::uint64_t before = std::exchange(state_.owner, limiter_->incarnation);
  limiter_->outcomes.on_open(names_.index(), before != 0 && before != limiter_->incarnation,
                             here_.now(), limiter_->spec.attempt_timeout.count());
  std::erase_if(state_.suspects,
                [this](const queue_suspect& s) { return !schedule_.find(s.number); });
  if (before == 0 || before == limiter_->incarnation ||
      !context_of(here_).rules.suspect_after_death) {
    state_.alone = 0;
    return;
  }
  search_.on_crash(before, state_.last,
                   std::min<std::size_t>(limiter_->spec.max_in_flight, schedule_.size()),
                   here_.now());
}

bool partition::admit_suspect(std::uint64_t number) {
  if (!search_.admit(number, schedule_.find(number)->receiver)) return false;
  if (!search_.has_last_chance(number) || token_.acquire(number)) return true;
  wake_at(here_.now() + token_poll_ms);
  return false;
}

void partition::poll_blame_token() {
  if (!token_.has_waiting()) return;
  for (const std::uint64_t number : token_.take_waiting()) schedule_.resume(number);
  if (token_.has_waiting()) wake_at(here_.now() + token_poll_ms);
}

void partition::end_search(std::uint64_t number, bool is_finished) {
  token_.release(number);
  if (!search_.is_listed(number)) return;
  touch();
  early_.on_other_change();
  if (const auto next = search_.on_ended(number, is_finished)) schedule_.resume(*next);
}

/// The process `life` has left a release note, so it did not die of a message.
void partition::clear_suspicion(std::uint64_t life) {
  touch();
  erase(names_.row_key('r', life));
  for (const std::uint64_t number : search_.on_released(life)) schedule_.resume(number);
}

/// A crash report has named the message that is to blame, and the quarantine refuses that one.
void partition::forget_explained_deaths() {
  core& home = here_.home();
  if (closed_ || !search_.is_active() || !home.screen) return;
  for (const std::uint64_t process : search_.dead_processes())
    if (home.screen->explains_death(static_cast<std::uint32_t>(process >> 32)))
      clear_suspicion(process);
}

void partition::watch_predecessor(tick now) {
  if (closed_ || !search_.awaits_note(now)) return;
  if (search_.begin_note_read(now)) {
    const std::uint64_t life = search_.predecessor();
    look({names_.row_key('r', life)}, [this, life](const store::record& found) {
      if (found.version != 0) clear_suspicion(life);
    });
  }
  wake_at(search_.next_note_read());
}

/// Best effort: without the note the next owner only starts more slowly, and counts one death.
void partition::release() noexcept {
  if (!std::exchange(owns_, false) || schedule_.size() == 0) return;
  auto* const change = new request_node<store::change>(
      {names_.row_key('r', limiter_->incarnation), 0, row_value(done{})});
  change->until = here_.deadline_in(poison_search::note_wait_ms);
  detail_ref::get(record_.store_address())->ask(change);
}

void partition::mark_clean_shutdown() {
  record_.will_change();
  erase(names_.row_key('r', limiter_->incarnation));
  state_.owner = 0;
  search_.on_clean_shutdown();
}

}  // namespace coppice::detail
