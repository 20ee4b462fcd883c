// SPDX-License-Identifier: BSD-3-Clause
// The commits of a durable actor: the shell around `commit_state`.
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <iterator>
#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

/// After the last request. By then a caller that waits for a reply has retried.
constexpr std::int64_t replies_are_kept_ms = 60'000;
constexpr std::int64_t full_disk_retry_ms = 100;
constexpr std::int64_t longest_gathering_ms = 1;

}  // namespace

persister::persister(cell& here, state_codec state)
    : here_(here),
      context_(context_of(here)),
      state_(state),
      place_(place_of_new::current()),
      shared_(context_.nodes > 1),
      commits_(shared_ && context_.rules.confirm_reads) {
  if (!place_)
    throw bad_result{error{
        errc::invalid, "a durable actor must belong to a keyed group: add it with children::keyed",
        here_.path()}};
  commit_.owner = this;
  commit_.resume = [](waiting& w) { static_cast<commit_wait&>(w).owner->on_store_reply(); };
}

persister::~persister() {
  commit_.forget();
  drop_answer(commit_);
  if (!commits_.is_loaded()) return;  // what the previous incarnation left goes to the next one
  place_->sent = sent_.left_behind();
  place_->sent_on = commits_.version();
  place_->commit = commit_id_;
  place_->deleted = commits_.current() == commit_state::phase::deleting;
  place_->unsent = unsent_.left_behind();
}

void persister::pause_input(bool on) noexcept {
  input_paused_ = on;
  update_input();
}

void persister::update_input() noexcept {
  here_.listen(commits_.is_congested() || input_paused_ ? listening::to_none : listening::to_all);
}

/// The actor ends as if a handler had thrown, when the running code has returned. A suspended turn
/// has not failed: its event is handled again.
void persister::fail(exit_reason::kind how, const error& why) {
  commits_.on_failure();
  if (in_turn())
    if (node* event = here_.take_waiting_event())
      unsent_.add(new deferred_event{here_.home(), event});
  here_.kill(exit_reason{how, why.why()});
}

void persister::advance() {
  switch (commits_.next(!unsent_.empty())) {
    case commit_state::action::wait: return;
    case commit_state::action::check: return start_commit(false);
    case commit_state::action::write: return start_commit(true);
    case commit_state::action::release: break;
  }
  commits_.on_released();
  unsent_.release_all();
  if (idle_wait* const waiter = std::exchange(until_idle_, nullptr)) here_.complete(*waiter);
}

/// An inbox has one message of each sender in flight. If the first of a batch started a commit
/// alone, the others would wait for two, in the receiver and again in the inbox. The credit returns
/// when the messages ahead of it in the mailbox have been handled.
void persister::gather_or_advance() {
  if (commits_.try_gathering()) here_.await_room(&here_, commit_, longest_gathering_ms);
  else advance();
}

void persister::start_commit(bool writes) {
  commit_id_ = 0;
  store::change next{place_->record, commits_.version(), {}, !writes};
  auto phase = commit_state::phase::checking;
  if (writes) {
    if (hook_) hook_->before_commit();
    if (outbox_) add_outbox_to_commit();
    if (shared_) dedup_.wrote(context_.node, commit_id_ = ++context_.last_request_id);
    std::optional<std::string> value = encoded();
    if (!value) {
      place_->measures_turns = true;
      return fail(exit_reason::kind::failed,
                  error{errc::limit,
                        "the actor's state is too large for a record; its uncommitted events are "
                        "handled again, one at a time",
                        here_.path()});
    }
    next.value = std::move(*value);
    phase = next.value.empty() ? commit_state::phase::deleting : commit_state::phase::writing;
    record_has_replies_ = dedup_.has_answers();
    if (state_.allows_stale_reads) in_flight_value_ = next.value;
    if (!rows_.empty()) next.pieces = sent_rows_ = std::exchange(rows_, {});
  }
  commits_.begin(phase);
  sent_ = std::move(unsent_);
  // Without a deadline: the callers that wait for the deferred output have their own.
  here_.ask(detail_ref::get(place_->at), new request_node<store::change>(std::move(next)), commit_,
            std::chrono::milliseconds::max().count());
}

void persister::on_store_reply() {
  commit_.complete = false;
  if (commits_.current() == commit_state::phase::gathering) {
    drop_answer(commit_);
    commits_.on_gathered();
    return advance();
  }
  if (commits_.current() == commit_state::phase::backing_off) {
    commits_.on_backoff_over();
    return advance();
  }
  if (!commit_.answer)
    return fail(exit_reason::kind::failed,
                error{errc::timeout, "the store did not reply to a commit", here_.path()});
  const std::unique_ptr<request_node<store::change>> x{
      static_cast<request_node<store::change>*>(std::exchange(commit_.answer, nullptr))};
  const auto got = x->outcome();
  if (!got && got.error().code() == errc::limit) return retry_later();
  if (!got)
    return fail(exit_reason::kind::failed,
                error{got.error().code(), "the actor's state could not be written", here_.path(),
                      got.error().why()});
  const commit_state::outcome outcome = commits_.on_reply(got->version);
  if (outcome == commit_state::outcome::conflict)
    return fail(
        exit_reason::kind::renewed,
        error{errc::moved, "the actor's record has been written by another node", here_.path()});
  if (outcome == commit_state::outcome::written) std::swap(committed_, in_flight_value_);
  sent_rows_.clear();
  update_input();
  output_list done = std::move(sent_);
  done.release_all();
  advance();
}

/// The disk is full and nothing was written, so the next commit includes this one.
void persister::retry_later() {
  sent_rows_.insert(sent_rows_.end(), std::make_move_iterator(rows_.begin()),
                    std::make_move_iterator(rows_.end()));
  rows_ = std::exchange(sent_rows_, {});
  sent_.add(std::move(unsent_));
  unsent_ = std::move(sent_);
  commits_.on_disk_full();
  update_input();
  here_.expect(commit_, here_.deadline_in(full_disk_retry_ms));
}

task<> persister::flush() {
  const bool deletable = erased_ && !dedup_.outlives_state();
  if (is_idle() && commits_.version() != 0 && (deletable || record_has_replies_) &&
      here_.now() - last_request_at_ > replies_are_kept_ms) {
    commits_.on_cleanup();
    dedup_.forget_answers();
    advance();
  }
  auto committed = until_idle();
  co_await committed;
}

task<> persister::until_idle() {
  if (is_idle()) co_return;
  idle_wait waiter;
  here_.expect(waiter, 0);
  until_idle_ = &waiter;
  co_await waiter;
}

}  // namespace coppice::detail
