// SPDX-License-Identifier: BSD-3-Clause
// The commits of a durable actor: the shell around `commit_state`.
#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/durable/detail/persister.hpp>

#include <coppice/runtime/durable/commit_gaps_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/key_lookahead_private.hpp>
#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/runtime/durable/reply_table_private.hpp>
#include <coppice/runtime/durable/rows/actor_rows_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

/// After the last request. By then a caller that waits for a reply has retried.
constexpr std::int64_t replies_are_kept_ms = 60'000;
constexpr std::int64_t full_disk_retry_ms = 100;
constexpr std::int64_t longest_gathering_ms = 1;

const std::shared_ptr<durable_place>& required_place(const cell& here) {
  const std::shared_ptr<durable_place>& place = place_of_new::current();
  if (!place)
    throw bad_result{error{
        errc::invalid, "a durable actor must belong to a keyed group: add it with children::keyed",
        here.path()}};
  return place;
}

}  // namespace

void persister::turn_batch::add(const turn_batch& later) noexcept {
  if (later.count == 0) return;
  *this = {count + later.count, later.last, later.last_output, std::max(deadline, later.deadline),
           row_bytes + later.row_bytes};
}

persister::persister(cell& here, state_codec state, reply_schemas replies, bool is_partition)
    : here_(here),
      context_(context_of(here)),
      registry_(durable_registry::of(here.home())),
      state_(state),
      replies_(replies),
      place_(required_place(here)),
      is_partition_(is_partition),
      shared_(context_.nodes > 1),
      commits_(shared_ && context_.rules.confirm_reads),
      stored_(*this, dedup_.outbox, place_->scope) {
  place_->running = this;
  commit_.owner = this;
  commit_.resume = [](waiting& w) { static_cast<commit_wait&>(w).owner->on_store_reply(); };
}

persister::~persister() {
  place_->running = nullptr;
  commit_.forget();
  drop_answer(commit_);
  if (!commits_.is_loaded()) return;  // what the previous incarnation left goes to the next one
  place_->sent = sent_.left_behind();
  place_->log = std::move(dedup_.commits);
  place_->sent_at = sent_at_;
  place_->sent_on = commits_.version();
  place_->deleted = commits_.current() == commit_state::phase::deleting;
  place_->unsent = unsent_.left_behind();
}

/// Called for each turn, because a test may connect a second process to the store at any time.
void persister::update_sharing() noexcept {
  if (shared_ || !registry_.is_store_shared.load(std::memory_order_relaxed)) return;
  shared_ = true;
  if (context_.rules.confirm_reads) commits_.on_shared();
}

bool persister::identifies_commits() const noexcept {
  return context_.nodes > 1 || context_.rules.identify_commits;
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
    if (node* event = here_.take_waiting_event()) {
      auto* const aborted = new deferred_event{here_.home(), event};
      aborted->local_id = origin_.local_id;
      unsent_.add(aborted);
    }
  here_.kill(exit_reason{how, why.why()});
}

void persister::advance() {
  switch (commits_.next(!unsent_.empty())) {
    case commit_state::action::wait: return;
    case commit_state::action::check: return start_commit(false);
    case commit_state::action::write:
      if (!yields_to_other_owner()) start_commit(true);
      return;
    case commit_state::action::release: break;
  }
  const bool was_congested = commits_.is_congested();
  commits_.on_released();
  if (was_congested) update_input();
  unsent_.release_all();
  if (idle_wait* const waiter = std::exchange(until_idle_, nullptr)) here_.complete(*waiter);
}

bool persister::yields_to_other_owner() {
  if (!context_.may_have_two_owners.load(std::memory_order_relaxed) ||
      !context_.rules.yield_to_other_owner) [[likely]] {
    gaps_.reset();
    return false;
  }
  // A partition scans its rows when it opens.
  if (!gaps_) gaps_ = std::make_unique<commit_gaps>(is_partition_ ? 10 : 3, here_.now());
  const tick delay = gaps_->delay_of_write(here_.now());
  if (delay == 0) return false;
  commits_.on_yield();
  here_.expect(commit_, here_.now() + delay);
  return true;
}

/// An inbox has one run of each sender in flight. If the first of a batch started a commit
/// alone, the others would wait for two, in the receiver and again in the inbox. The credit returns
/// when the messages ahead of it in the mailbox have been handled.
void persister::gather_or_advance() {
  if (commits_.try_gathering()) here_.await_room(&here_, commit_, longest_gathering_ms);
  else advance();
}

void persister::will_store(std::string_view id, const schema_use& use) {
  if (const std::uint64_t identity = use.identity(id);
      !registry_.registered.contains(identity, place_->shard) &&
      std::exchange(last_catalog_row_, identity) != identity) [[unlikely]]
    add_catalog_row(use.entry_for(id));
}

void persister::will_store_message(std::string_view id, stored_schema of) {
  const catalog_entry entry{std::string{id}, data_role::message, std::string{of.event},
                            std::string{of.shape}, std::string{of.names}};
  if (!registry_.registered.contains(entry.identity(), place_->shard)) add_catalog_row(entry);
}

void persister::add_catalog_row(const catalog_entry& entry) {
  rows_.add_to_commit_once(entry.as_row());
}

void persister::start_commit(bool writes) {
  store::change next{place_->record, commits_.version(), {}, !writes};
  auto phase = commit_state::phase::checking;
  if (writes) {
    if (hook_) hook_->before_commit();
    if (outbox_) add_outbox_to_commit();
    if (sent_turns_.count == 0) sent_at_ = here_.now();
    sent_turns_.add(std::exchange(turns_, {}));
    if (identifies_commits())
      dedup_.commits.begin(
          {registry_.writer_id, registry_.last_commit.fetch_add(1, std::memory_order_relaxed) + 1});
    result<std::string> value = encoded_with_replies();
    if (!value) return refuse_commit(value.error());
    next.value = std::move(*value);
    phase = next.value.empty() ? commit_state::phase::deleting : commit_state::phase::writing;
    record_has_replies_ = dedup_.has_answers();
    is_sent_record_listed_ = dedup_.replies.listed_at != 0;
    if (state_.allows_stale_reads) in_flight_value_ = next.value;
    if (rows_.has_staged_rows()) next.pieces = rows_.start_commit();
    if (place_->rows && !commits_.is_cleaning_up() && context_.rules.mark_writes)
      marks_.on_write(*place_->rows, {here_.now(), shared_, place_->shard}, next);
  }
  registry_.background->note_request(here_.now());
  commits_.begin(phase);
  sent_.add(std::move(unsent_));
  // The actor waits without a deadline, and keeps serving stale reads. The deadline in the request
  // only keeps the store's client from sending it late.
  cell* const store = detail_ref::get(place_->at);
  request* const ready = here_.prepare_ask(store, new request_node<store::change>(std::move(next)),
                                           commit_, std::chrono::milliseconds::max().count());
  if (!ready) return;
  if (sent_turns_.count > 0) ready->until = std::min(ready->until, sent_turns_.deadline);
  store->ask(ready);
}

void persister::on_store_reply() {
  commit_.complete = false;
  if (commits_.current() == commit_state::phase::gathering) {
    drop_answer(commit_);
    commit_.seq = 0;  // a late credit must not end the pause that may follow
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
  if (std::exchange(is_rereading_, false)) return on_record_reread();
  const std::unique_ptr<request_node<store::change>> x{
      static_cast<request_node<store::change>*>(std::exchange(commit_.answer, nullptr))};
  auto got = x->outcome();
  if (marks_.awaits_reply())
    if (auto mark = marks_.on_reply(*place_->rows, {here_.now(), shared_, place_->shard}, got))
      return here_.ask(detail_ref::get(place_->at),
                       new request_node<store::change>(std::move(*mark)), commit_,
                       std::chrono::milliseconds::max().count());
  if (!got && got.error().code() == errc::limit) {  // the disk is full
    take_commit_back();
    commits_.on_disk_full();
    update_input();
    return here_.expect(commit_, here_.deadline_in(full_disk_retry_ms));
  }
  if (!got && got.error().code() == errc::invalid && sent_turns_.count > 0) {
    sent_.add(std::move(unsent_));
    unsent_ = std::move(sent_);
    return refuse_commit(got.error());
  }
  if (!got)
    return fail(got.error().code() == errc::expired ? exit_reason::kind::renewed
                                                    : exit_reason::kind::failed,
                error{got.error().code(), "the actor's state could not be written", here_.path(),
                      got.error().why()});
  if (got->version == 0 && is_record_listed_) return reread_record();
  end_commit(got->version);
}

/// `version` 0: the store has rejected the expected one.
void persister::end_commit(std::uint64_t version) {
  const commit_state::outcome outcome = commits_.on_reply(version);
  if (outcome == commit_state::outcome::conflict) {
    ++place_->conflicts;
    return fail(
        exit_reason::kind::renewed,
        error{errc::moved, "the actor's record has been written by another process", here_.path()});
  }
  if (outcome == commit_state::outcome::written) {
    std::swap(committed_, in_flight_value_);
    dedup_.commits.confirm();
    is_record_listed_ = is_sent_record_listed_;
    if (gaps_) gaps_->on_written(sent_at_, here_.now());
    for (const store::piece& row : rows_.in_flight())
      registry_.registered.on_committed(row, place_->shard);
  }
  sent_turns_ = {};
  rows_.on_committed();
  update_input();
  output_list done = std::move(sent_);
  done.release_all();
  advance();
}

/// The next commit includes the one in flight. The output of a write stays in `sent_`, because an
/// earlier attempt of the store's client may have succeeded.
void persister::take_commit_back() {
  rows_.on_commit_postponed();
  if (commits_.current() == commit_state::phase::checking) {
    sent_.add(std::move(unsent_));
    unsent_ = std::move(sent_);
  }
}

task<> persister::flush() {
  run_postponed();
  const bool expects_retries = (context_.nodes > 1 || record_has_replies_) &&
                               here_.now() - last_request_at_ <= replies_are_kept_ms;
  if (is_idle() && commits_.version() != 0 && !expects_retries &&
      ((erased_ && is_deletable()) || record_has_replies_)) {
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
