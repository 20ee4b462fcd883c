// SPDX-License-Identifier: BSD-3-Clause
// The turns of a durable actor: deduplicating requests, and collecting what a handler does.
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/commit_gaps_private.hpp>
#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/runtime/durable/replaced_process_private.hpp>
#include <coppice/runtime/durable/reply_table_private.hpp>
#include <coppice/runtime/durable/request_kind_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <limits>
#include <stdexcept>
#include <utility>

namespace coppice::detail {

namespace {

/// A commit may be sent for this long after its turn, even if the request's deadline has passed.
constexpr tick commit_grace_ms = 5'000;
/// How long a run may keep the actor from other messages, apart from its last handler.
constexpr tick max_run_ms = 10;

std::uint64_t predecessor_of(const call_mark& which) noexcept {
  return which.delivery ? which.delivery->progress.follows : 0;
}

/// A reminder is recognised by its nonce instead.
bool is_logged_delivery(request_kind kind) noexcept {
  return kind == request_kind::queue || kind == request_kind::inbox;
}

/// Follows the sends of a turn, so that their receivers get the turn's time when they need it.
class deferred_time final : public deferred_output {
 public:
  deferred_time(tick from, tick to) noexcept : from_(from), to_(to) {}
  void release() noexcept override { report_earlier_work(from_, to_); }

 private:
  tick from_, to_;
};

}  // namespace

// ---- before the handler -------------------------------------------------------------------------

bool persister::intercept(request* x) {
  replays_read_ = false;
  const call_mark* const which = x->mark();
  if (which && which->is_sent_on()) {
    // This comes first, so that the sender's later requests are out of sequence and return too.
    if (place_->returns_replay && here_.handled() <= place_->replayed_up_to)
      return return_to_sender(x, "another process keeps writing the actor's record");
    if (!dedup_.is_in_sequence(*which))
      return return_to_sender(x, "an earlier message of its node has no known outcome yet");
  }
  return which && (intercept_delivery(x, *which) || intercept_request(x, *which));
}

/// The sender retries the request once its earlier ones are answered or returned. Always true.
bool persister::return_to_sender(request* x, std::string why) {
  const bool may_be_replay = here_.handled() <= place_->replayed_up_to;
  // A delivery that has only lost a conflict must not use an attempt.
  const bool is_rerouted_delivery = place_->returns_replay && is_delivery(classify_request(*x));
  x->stage =
      may_be_replay && !is_rerouted_delivery ? request_stage::replayed : request_stage::waiting;
  answer_failed(here_.detach_in_hand(), errc::moved, make_cause(std::move(why), here_.path()));
  return true;
}

/// The reply leaves once the record that it comes from is confirmed.
void persister::answer_from_record(request* x, std::vector<std::byte> outcome) {
  here_.detach_in_hand();
  begin(false);
  end(new deferred_stored_reply{x, std::move(outcome), replies_(*x->type->event)});
}

bool persister::intercept_delivery(request* x, const call_mark& which) {
  const request_kind kind = classify_request(&which, stored_message_in(*x));
  if (!is_logged_delivery(kind) || !context_.rules.deduplicate_deliveries) return false;
  // An inbox orders messages by sender, so those of different senders overtake each other.
  consumer_scope scope = kind == request_kind::inbox ? consumer_scope::many_keys : place_->scope;
  if (!context_.rules.track_delivery_ranges) scope = consumer_scope::one_key;
  switch (dedup_.judge(which, scope)) {
    case delivery_verdict::fresh:
      if (may_continue_run(which)) return false;
      x->stage = request_stage::waiting;
      answer_failed(here_.detach_in_hand(), errc::later, make_cause("its run has ended"));
      break;
    case delivery_verdict::duplicate: answer_from_record(x, success_outcome()); break;
    case delivery_verdict::postponed:
      answer_failed(here_.detach_in_hand(), errc::later,
                    make_cause("the delivery is outdated, or too many applied messages have not "
                               "been acknowledged",
                               here_.path()));
  }
  return true;
}

/// A failover ends a run, so that a message that kills its node takes no other with it.
bool persister::may_continue_run(const call_mark& which) {
  const std::uint64_t before = predecessor_of(which);
  if (before == 0) run_began_at_ = here_.now();
  return before == 0 || !context_.rules.stop_runs_at_failure ||
         (!which.repeated && here_.now() - run_began_at_ <= max_run_ms &&
          dedup_.has_applied(which.lane, before));
}

bool persister::intercept_request(request* x, const call_mark& which) {
  if (!which.is_sent_on() || !context_.rules.deduplicate_requests) return false;
  last_request_at_ = here_.now();
  const auto reject = [this](errc code, std::string why, cause_kind kind = cause_kind::none) {
    answer_failed(here_.detach_in_hand(), code, cause_of_kind(kind, std::move(why), here_.path()));
    return true;
  };
  // A delivery that gets here has not been applied, or is unlogged and may be applied again.
  const bool delivery = is_delivery(classify_request(&which, stored_message_in(*x)));
  // A one-way message has an entry for as long as its sender waits.
  const bool is_unapplied = delivery || x->one_way;
  switch (dedup_.look_up(which)) {
    case dedup_table::known::nothing:
      if (dedup_.admits(which)) return false;
      return return_to_sender(x, "the reply cache of key '" + key() +
                                     "' is full of replies that node " + std::string{which.from} +
                                     " has not acknowledged");
    case dedup_table::known::no_change: replays_read_ = !is_unapplied; return false;
    case dedup_table::known::answered: answer_from_record(x, dedup_.answer()); return true;
    case dedup_table::known::overtaken:
      return !is_unapplied &&
             reject(errc::unanswered,
                    "the reply was lost in a failover, and later requests have been executed "
                    "since; this one changed nothing, send it again");
    case dedup_table::known::over: break;
  }
  return reject(delivery ? errc::later : errc::disconnected,
                replaced_process_reason(which.from) + refusing_process(here_.home()),
                cause_kind::replaced_process);
}

// ---- in the handler -----------------------------------------------------------------------------

void persister::check_in_turn() const {
  if (!in_turn())
    throw std::logic_error{
        "a durable actor can change its state only in a handler, or in `started`; the same goes "
        "for `deliver` and reminders"};
}

void persister::check_may_write() const {
  check_in_turn();
  if (replays_read_)
    throw std::runtime_error{
        "the reply was lost in a failover, and replaying this read-only request would now change "
        "state; nothing was changed, send it again"};
}

void persister::will_add_rows() {
  check_may_write();
  turn_.adds_rows = true;
}

void persister::will_change() {
  check_may_write();
  // A commit may start while this turn is suspended, and must write what the earlier turns made.
  const bool commit_may_follow =
      commits_.is_dirty() || commits_.current() != commit_state::phase::idle;
  const bool is_needed_by_commit = turn_.now == turn_state::phase::suspendable && commit_may_follow;
  if (!turn_.changed && (is_needed_by_commit || turn_.may_fail)) take_snapshot();
  if (!turn_.changed && is_needed_by_commit) source_ = source::before_turn;
  turn_.changed = true;
  erased_ = false;
}

void persister::take_snapshot() {
  if (std::exchange(turn_.has_snapshot, true)) return;
  state_before_turn_.clear();
  if (!erased_) encode_state(state_, state_before_turn_);
  preserved_before_turn_ = preserved_;
}

void persister::undo_turn() {
  if (!std::exchange(turn_.may_fail, false) || refusal_ || !context_.rules.undo_failed_turns)
    return;
  if (turn_.has_snapshot) {
    // The commit of an earlier turn's state will be refused for the same reason.
    if (!restore_state(state_before_turn_, state_))
      return refuse_turn(exceeded(lasting_limit::service,
                                  "the state exceeds a limit, so the turn cannot be rolled back"));
    erased_ = state_before_turn_.empty();
    preserved_ = preserved_before_turn_;
    source_ = source::current;
  }
  turn_.is_undone = has_written() || has_sent();
  turn_.changed = turn_.lent = turn_.adds_rows = false;
  if (is_undone_) *is_undone_ = true;
  watched_.clear();
  turn_output_ = {};
  rows_.discard_turn();
  if (outbox_) outbox_->discard_turn();
  if (stored_replies_) stored_replies_->discard_turn();
  if (own_rows_) undo_rows();
}

void persister::add_row(store::piece x) {
  if (in_turn()) rows_.add_to_turn(std::move(x));
  else rows_.add_to_commit(std::move(x));
}

void persister::add_row_to_commit(store::piece x) { rows_.add_to_commit(std::move(x)); }

void persister::erase() {
  will_change();
  erased_ = true;
  preserved_.reset();
  erase_rows();
  if (outbox_ || !dedup_.outbox.reminders.empty()) outbox().cancel_all_reminders();
}

void persister::refuse_turn(error why) {
  // Without a request to fail, the same turn might follow at once: the restart needs its backoff.
  if (turn_.by != trigger::event) throw bad_result{std::move(why)};
  if (!refusal_) refusal_ = std::move(why);
}

void persister::watch_state() {
  watched_.clear();
  if (turn_.lent) encode_state(state_, watched_);
}

void persister::detect_changes() {
  if (watched_.empty()) return;
  std::vector<std::byte> now;
  encode_state(state_, now);
  if (now == std::exchange(watched_, {})) return;
  turn_.changed = true;
  erased_ = false;
}

void persister::count_refused_send(const node& x, const error& why) noexcept {
  if (error_access::of(why) == execution::refused || error_access::of(why) == execution::declined)
    here_.home().dead(dead_letter_reason::overflow, x, &here_, why.message());
}

task<> persister::end_if_refused() {
  if (!refusal_) co_return;
  roll_back(here_.take_waiting_event(), turn_, *refusal_);
  idle_wait never;  // the incarnation ends instead
  here_.expect(never, 0);
  co_await never;
}

task<> persister::save() {
  if (!in_turn()) throw std::logic_error{"`commit` can be called only in a handler"};
  if (!turn_.may_save)
    throw std::logic_error{
        "a handler of `activity_result`, `connected` or `disconnected` cannot `commit`; `deliver` "
        "a message that does the rest"};
  detect_changes();
  if (!refusal_) save_request_counts();
  auto ending = end_if_refused();
  co_await ending;
  watch_state();
  is_undone_.reset();
  stage_turn(nullptr);
  turn_.saved = true;
  turn_.has_snapshot = false;
  if (turn_.may_fail && turn_.lent) take_snapshot();  // the handler may still use its reference
  advance();
  auto committed = until_idle();
  co_await committed;
}

// ---- after the handler --------------------------------------------------------------------------

void persister::end(deferred_output* x) {
  if (x && current_span) current_span->mark_handled();
  if (turn_.may_fail && x && !x->succeeded()) undo_turn();
  detect_changes();
  if (!dedup_.requests.empty()) [[unlikely]]
    forget_request_counts(x);
  if (!origin_.identity.empty()) {
    if (x) x->local_id = origin_.local_id;
    origin_ = {};
  }
  is_undone_.reset();
  if (!postponed_.empty()) [[unlikely]]
    incarnation_ref{here_}.post([this] { run_postponed(); });
  turn_.now = turn_state::phase::closed;
  mark_ = nullptr;
  if (commits_.has_failed()) return x ? unsent_.add(x) : void();
  std::unique_ptr<deferred_output> owned{x};
  if (refusal_) [[unlikely]]
    return roll_back(x ? x->take_back() : nullptr, turn_, *refusal_);
  remember_outcome(x);
  if (gaps_) gaps_->on_turn(here_.now() - turn_began_at_);
  if (turn_.by == trigger::start) sent_at_start_ = !turn_output_.empty();
  // Whole ticks are right on average. A coroutine's waits lie before its last slice.
  const tick began = std::max(turn_began_at_, this_worker.slice_began);
  if (!turn_output_.empty() && here_.now() > began)
    turn_output_.add(new deferred_time{began, here_.now()});
  const bool is_from_inbox = x && x->asked() && stored_message_in(*x->asked());
  const node* const message = x ? x->event() : nullptr;
  const std::uint32_t kib = message ? weight_of(*message) : 0;
  if (x) turn_output_.add(owned.release());
  stage_turn(x);
  replays_read_ = false;
  commits_.on_turn_ended(kib, here_.mailbox_kib());
  pace_replay();
  if (commits_.is_congested()) update_input();
  // A replay commits at once, or the failing turns behind it could roll it back forever.
  const bool may_be_replay = here_.handled() <= place_->replayed_up_to;
  if (always_gathers_ || (is_from_inbox && !may_be_replay && here_.depth() > 0))
    gather_or_advance();
  else advance();
}

/// The events of a replay are committed before any other is handled. Otherwise each refused turn in
/// a burst would roll them back again.
void persister::pace_replay() noexcept {
  durable_place& place = *place_;
  if (here_.handled() > place.replayed_up_to) place.isolates_turns = false;
  const bool is_last = place.drain_at != 0 && here_.handled() >= place.drain_at;
  if (is_last) place.drain_at = 0;
  if (is_last || (place.isolates_turns && commits_.is_dirty())) commits_.drain();
}

/// Enters the turn's request into the deduplication table, which may itself need a commit.
void persister::remember_outcome(const deferred_output* reply) {
  const request* const asked = reply ? reply->asked() : nullptr;
  const call_mark* const which = asked ? asked->mark() : nullptr;
  if (!which) return;
  // The next message of a run needs the proof that this one will not be handled again.
  const bool had_effects =
      has_effects() || turn_.saved || (predecessor_of(*which) != 0 && reply->succeeded());
  const request_kind kind = classify_request(which, stored_message_in(*asked));
  if (is_logged_delivery(kind) && reply->succeeded() && had_effects) {
    turn_.changed = true;
    dedup_.delivered(*which, which->delivery && which->delivery->deadline() <= here_.now());
  }
  if (!which->is_sent_on()) return;
  // A failed turn and a one-way message keep their answers, because a replay as a read would fail
  // when the handler changes the state.
  dedup_.executed(*which, reply->outcome(), had_effects || turn_.is_undone || asked->one_way);
  // Otherwise a paused node could execute its copy after this one has replied without a change.
  turn_.changed = had_effects || which->repeated;
}

/// A change may be dropped only if its caller has given up, and no other actor has seen the turn.
tick persister::commit_deadline(const deferred_output* x) const noexcept {
  const request* const asked = x ? x->asked() : nullptr;
  if (!asked || is_delivery(classify_request(*asked)) || is_partition_ || turn_.saved ||
      turn_.asks != turn_state::requests::none)
    return std::numeric_limits<tick>::max();
  return std::max(asked->until, here_.now() + commit_grace_ms);
}

void persister::stage_turn(deferred_output* x) {
  update_sharing();
  if (own_rows_) stage_rows();
  if (turn_.changed) source_ = source::current;
  if (turn_.changed || turn_.adds_rows) {
    turns_.add({1, turn_, x, commit_deadline(x)});
    turn_.changed = turn_.adds_rows = false;
    commits_.on_changed();
  }
  if (outbox_) stage_outbox();
  if (stored_replies_) stage_replies();
  unsent_.add(std::move(turn_output_));
  turns_.row_bytes += rows_.stage_turn();
  if (turns_.row_bytes > context_.limits.staged_outbox_bytes) commits_.on_commit_full();
}

/// Fails the event that has caused the commit. If there are several, the next incarnation finds it.
void persister::refuse_commit(const error& why) {
  const error refusal =
      exceeded(lasting_limit::service,
               "the change cannot be committed to the actor's record: " +
                   (why.why() ? why.why()->what : std::string{"the store refuses it"}),
               here_.path());
  const turn_batch& batch = sent_turns_;
  if (batch.count > 1 && !std::exchange(place_->isolates_turns, true))
    return fail(exit_reason::kind::renewed, refusal);
  node* event = nullptr;
  if (batch.count == 1 && batch.last.by == trigger::event) {
    if (batch.last_output) event = batch.last_output->take_back();
    else if (batch.last.now != turn_state::phase::closed) event = here_.take_waiting_event();
  }
  if (!event) return fail(exit_reason::kind::failed, refusal);
  if (!has_caller(*event)) {
    if (listens(here_, log_level::warning)) log(here_, log_level::warning, refusal.why()->what, {});
    // The next incarnation may send itself the same event, so its start needs the backoff.
    if (sent_at_start_) fail(exit_reason::kind::failed, refusal);
  }
  roll_back(event, batch.last, refusal);
}

/// The turn is rejected, and the uncommitted ones before it are handled again.
void persister::roll_back(node* event, const turn_state& turn, const error& why) {
  if (event && has_caller(*event)) {
    auto* const asked = static_cast<request*>(event);
    errc code = why.code();
    // What the turn has saved or asked of others stays.
    if (!turn.saved && turn.asks == turn_state::requests::none) asked->note_error(why);
    else if (error_access::of(why) == execution::refused && attempt_of(*asked))
      code = errc::later;  // uses no attempt
    answer_failed(asked, code, why.why());
  } else if (event) {
    const bool is_full = error_access::of(why) == execution::refused;
    here_.home().dead(is_full ? dead_letter_reason::overflow : dead_letter_reason::crashed, *event,
                      &here_, is_full ? why.message() : "");
    destroy(event);
  }
  if (!commits_.has_failed()) fail(exit_reason::kind::renewed, why);
}

}  // namespace coppice::detail
