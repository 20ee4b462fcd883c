// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/supervision/groups/forwarded_ask_private.hpp>

#include <memory>
#include <stdexcept>
#include <utility>

namespace coppice::detail {

namespace {

/// Turns that wait for the disk, beside those of the commit that is in flight: as many as a
/// mailbox holds by default. Further events stay in the mailbox.
constexpr std::uint32_t most_turns = 10'000;
/// After the last ask, by which time a caller that waits for an answer has asked again.
constexpr std::int64_t answers_are_kept_ms = 60'000;
/// Until a full disk is tried again.
constexpr std::int64_t retry_ms = 100;

}  // namespace

keeper::keeper(cell& here, state_codec state)
    : here_(here), state_(state), place_(place_of_new::current()), shared_(here.home().nodes > 1) {
  if (!place_)
    throw bad_result{error{errc::invalid,
                           "a durable actor is one of a keyed group: add it by children::keyed",
                           here_.path()}};
  commit_.owner = this;
  commit_.resume = [](waiting& w) { static_cast<wait&>(w).owner->answered(); };
}

keeper::~keeper() {
  commit_.forget();
  drop_answer(commit_);
  if (!loaded_) return;  // what the one before it has left is the next one's
  place_->sent = sent_.left_behind();
  place_->sent_on = version_;
  place_->commit = commit_number_;
  place_->unsent = unsent_.left_behind();
}

// ---- turns ------------------------------------------------------------------------------------

bool keeper::knows(request* x) {
  again_ = false;
  const call_mark* const which = x->mark();
  if (which && which->is_sent_on() && !calls_.is_in_sequence(*which))
    return return_to_sender(x, "the actor has restarted, and an earlier reply is still in flight");
  if (which && (knows_delivery(x, *which) || knows_call(x, *which))) return true;
  mark_ = which;
  return false;
}

/// The sender retries the request once its earlier ones are answered or returned. Always true.
bool keeper::return_to_sender(request* x, std::string why) {
  x->stage = may_be_replay() ? request_stage::replayed : request_stage::waiting;
  answer_failed(here_.detach_in_hand(), errc::moved, make_cause(std::move(why), here_.path()));
  return true;
}

/// The reply leaves once the record that it comes from is confirmed.
void keeper::answer_from_record(request* x, std::vector<std::byte> outcome) {
  here_.detach_in_hand();
  begin(false);
  end(new held_bytes{x, std::move(outcome)});
}

bool keeper::knows_delivery(request* x, const call_mark& which) {
  if (which.lane.empty() || !rules.know_delivered) return false;
  const consumer_scope scope =
      rules.track_delivery_ranges ? place_->scope : consumer_scope::one_key;
  switch (calls_.judge(which, scope)) {
    case delivery_verdict::fresh: return false;
    case delivery_verdict::duplicate: answer_from_record(x, well_outcome()); break;
    case delivery_verdict::postponed:
      answer_failed(here_.detach_in_hand(), errc::later,
                    make_cause("the delivery is outdated, or too many applied messages have not "
                               "been acknowledged",
                               here_.path()));
  }
  return true;
}

bool keeper::knows_call(request* x, const call_mark& which) {
  if (!which.is_sent_on() || !rules.know_repeated) return false;
  called_at_ = here_.now();
  const auto turn_down = [this](errc code, std::string why) {
    answer_failed(here_.detach_in_hand(), code, make_cause(std::move(why), here_.path()));
    return true;
  };
  const bool delivery = !which.lane.empty();  // which is known not to have been applied
  switch (calls_.look_up(which)) {
    case calls::known::nothing:
      if (calls_.admits(which)) return false;
      return return_to_sender(x, "the reply cache of key '" + key() +
                                     "' is full of replies that node " + std::string{which.from} +
                                     " has not acknowledged");
    case calls::known::no_change: again_ = !delivery; return false;
    case calls::known::answered: answer_from_record(x, calls_.answer()); return true;
    case calls::known::overtaken:
      return !delivery &&
             turn_down(errc::unanswered,
                       "the reply was lost in a failover, and later requests have been executed "
                       "since; this one changed nothing, send it again");
    case calls::known::over: break;
  }
  return turn_down(errc::disconnected,
                   "it has been executed, and nobody waited for its answer any more");
}

void keeper::begin(bool waits) noexcept {
  open_ = true;
  waits_ = waits;
  changed_ = asked_ = confirmed_ = saved_ = lent_ = has_asked_ = false;
}

void keeper::touch() {
  if (!open_)
    throw std::logic_error{
        "a durable actor changes its state while it handles an event, or in `started`"};
  if (again_)
    throw std::runtime_error{
        "the event had been handled and had changed nothing, its answer was lost with a node, and "
        "by now it would change something: ask again"};
  // Half a turn is never written, so what the turns before it have made is kept aside.
  if (!changed_ && waits_ && (dirty_ || on_its_way_)) {
    before_.clear();
    if (!gone_) encode_known(before_);
    unknown_before_ = unknown_;
    half_ = true;
  }
  changed_ = true;
  gone_ = false;
}

void keeper::erase() {
  touch();
  gone_ = true;
  unknown_.reset();
}

void keeper::watch_state() {
  watched_.clear();
  if (lent_) encode_known(watched_);
}

void keeper::detect_changes() {
  if (watched_.empty()) return;
  std::vector<std::byte> now;
  encode_known(now);
  if (now == std::exchange(watched_, {})) return;
  changed_ = true;
  gone_ = false;
}

void keeper::pause_input(bool on) noexcept {
  input_paused_ = on;
  block_input(input_blocked_);
}

void keeper::block_input(bool on) noexcept {
  input_blocked_ = on;
  here_.listen(on || input_paused_ ? listening::to_none : listening::to_all);
}

void keeper::count_refused_send(const node& x, const error& why) noexcept {
  if (error_access::of(why) == execution::refused || error_access::of(why) == execution::declined)
    here_.home().dead(dead_letter_reason::overflow, x.type->event, &here_);
}

void keeper::end(held* x) {
  detect_changes();
  open_ = false;
  mark_ = nullptr;
  if (broken_) return x ? unsent_.add(x) : void();
  const request* const r = x ? x->asked() : nullptr;
  const call_mark* const which = r ? r->mark() : nullptr;
  if (which && !which->lane.empty() && x->well() && (is_worth_keeping() || saved_)) {
    changed_ = true;
    calls_.delivered(*which, which->delivery && which->delivery->deadline() <= here_.now());
  }
  if (which && which->is_sent_on()) {
    changed_ = is_worth_keeping() || saved_;
    calls_.executed(*which, x->outcome(), changed_);
    // Otherwise a paused node could execute its copy after this one has replied without a change.
    changed_ = changed_ || which->repeated;
  }
  if (changed_) half_ = false;  // the state is whole again
  if (changed_ && place_->careful && !encoded()) return refuse(x);
  if (x) turn_.add(x);
  dirty_ = dirty_ || changed_;
  changed_ = again_ = false;
  unsent_.add(std::move(turn_));
  keep_pieces();
  if (++turns_ == most_turns) block_input(true);
  go_on();
}

/// The actor ends as if a handler had thrown, when what runs now has returned. A turn that waits
/// has not failed: its event is handled again.
void keeper::fail(exit_reason::kind how, const error& why) {
  broken_ = true;
  if (open_)
    if (node* event = here_.take_waiting_event()) unsent_.add(new held_event{here_.home(), event});
  here_.kill(exit_reason{how, why.why()});
}

void keeper::too_large() {
  place_->careful = true;
  fail(exit_reason::kind::failed,
       error{errc::limit,
             "its state has become too large for a record: its last events are handled again, one "
             "by one",
             here_.path()});
}

/// The turn would make the record too large. What waits is handled again without it.
void keeper::refuse(held* x) {
  const std::string what =
      "with this event the actor's state would be too large for a record, "
      "which has 1 MiB and 400 levels at most";
  if (node* event = x ? x->take_back() : nullptr) {
    if (event->type->kind == node_kind::request) {
      // The turn is rolled back, but what it has saved or asked of others stays.
      if (!saved_ && !has_asked_) static_cast<request*>(event)->stage = request_stage::declined;
      answer_failed(static_cast<request*>(event), errc::limit, make_cause(what, here_.path()));
    } else {
      here_.home().dead(dead_letter_reason::crashed, event->type->event, &here_);
      destroy(event);
    }
  }
  delete x;
  fail(exit_reason::kind::failed, error{errc::limit, what, here_.path()});
}

void keeper::ask(cell* to, request* x, waiting& w, std::int64_t ms) {
  request* const ready = here_.prepare_ask(to, x, w, ms);
  if (!ready) return;
  has_asked_ = true;
  if (idle() && (!shared_ || confirmed_)) return to->ask(ready);
  asked_ = confirmed_ = true;
  unsent_.add(new held_send{cell_ptr{to}, ready});
  go_on();
}

// ---- commits ----------------------------------------------------------------------------------

bool keeper::idle() const noexcept {
  return !on_its_way_ && !dirty_ && (!shared_ || unsent_.empty() || !rules.confirm_reads);
}

void keeper::go_on() {
  if (on_its_way_ || broken_) return;
  if (idle()) {
    turns_ = 0;
    unsent_.release_all();
    if (pause* const p = std::exchange(until_settled_, nullptr)) here_.complete(*p);
    return;
  }
  commit_number_ = 0;
  if (dirty_ && company_) company_->before_commit();
  store::change next{place_->record, version_, {}, !dirty_};
  if (dirty_) {
    if (shared_) calls_.wrote(here_.home().node, commit_number_ = ++here_.home().last_call);
    std::optional<std::string> value = encoded();
    if (!value) return too_large();
    next.value = std::move(*value);
    drops_ = next.value.empty();
    keeps_answers_ = calls_.has_answers();
    if (state_.keeps_confirmed) next_on_disk_ = next.value;
    if (!pieces_.empty()) next.pieces = sent_pieces_ = std::exchange(pieces_, {});
  }
  writes_ = std::exchange(dirty_, false);
  sent_ = std::move(unsent_);
  turns_ = 0;
  on_its_way_ = true;
  // Without a deadline: those who wait for what is held have theirs.
  here_.ask(detail_ref::get(place_->at), new request_node<store::change>(std::move(next)), commit_,
            std::chrono::milliseconds::max().count());
}

void keeper::answered() {
  commit_.complete = false;
  if (pausing_) {
    pausing_ = on_its_way_ = false;
    return go_on();
  }
  if (!commit_.answer)
    return fail(exit_reason::kind::failed,
                error{errc::timeout, "the store has not answered", here_.path()});
  const std::unique_ptr<request_node<store::change>> x{
      static_cast<request_node<store::change>*>(std::exchange(commit_.answer, nullptr))};
  const auto got = x->outcome();
  // A full disk has written nothing: the same again.
  if (!got && got.error().code() == errc::limit) {
    sent_pieces_.insert(sent_pieces_.end(), std::make_move_iterator(pieces_.begin()),
                        std::make_move_iterator(pieces_.end()));
    pieces_ = std::exchange(sent_pieces_, {});
    sent_.add(std::move(unsent_));
    unsent_ = std::move(sent_);
    dirty_ = std::exchange(writes_, false) || dirty_;
    pausing_ = true;
    block_input(true);
    return here_.expect(commit_, here_.deadline_in(retry_ms));
  }
  if (!got)
    return fail(exit_reason::kind::failed,
                error{got.error().code(), "its state could not be written", here_.path(),
                      got.error().why()});
  if (got->version == 0 && !tidies_)
    return fail(exit_reason::kind::renewed,
                error{errc::moved, "its record has been written by another node", here_.path()});
  if (std::exchange(writes_, false)) {
    version_ = drops_ ? 0 : got->version;
    std::swap(on_disk_, next_on_disk_);
  }
  on_its_way_ = false;
  sent_pieces_.clear();
  block_input(false);  // it may have had too many turns in hand, or a full disk
  held_list done = std::move(sent_);
  done.release_all();
  go_on();
}

void keeper::keep_pieces() {
  if (turn_pieces_.empty()) return;
  pieces_.insert(pieces_.end(), std::make_move_iterator(turn_pieces_.begin()),
                 std::make_move_iterator(turn_pieces_.end()));
  turn_pieces_.clear();
}

task<> keeper::save() {
  if (!open_) throw std::logic_error{"a durable actor saves while it handles an event"};
  detect_changes();
  watch_state();
  if (changed_) half_ = false;
  dirty_ = dirty_ || changed_;
  changed_ = false;
  saved_ = true;
  unsent_.add(std::move(turn_));
  keep_pieces();
  go_on();
  auto rest = until_idle();
  co_await rest;
}

task<> keeper::settled() {
  // Who asks with a number and has not had an answer for so long has given up.
  const bool deletable = gone_ && !calls_.has_deliveries();
  if (idle() && version_ != 0 && (deletable || keeps_answers_) &&
      here_.now() - called_at_ > answers_are_kept_ms) {
    tidies_ = dirty_ = true;
    calls_.forget_answers();
    go_on();
  }
  auto rest = until_idle();
  co_await rest;
}

task<> keeper::until_idle() {
  if (idle()) co_return;
  pause p;
  here_.expect(p, 0);
  until_settled_ = &p;
  co_await p;
}

}  // namespace coppice::detail
