// SPDX-License-Identifier: BSD-3-Clause
// A partition's construction and shutdown, the commands of `coppice queue`, the retry and deletion
// of dead letters, and the partition's health and gauges.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/attachment_private.hpp>
#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/broker/stream_ledger_private.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/partition_loader_private.hpp>
#include <coppice/runtime/queue/shards/shard_adoption_private.hpp>
#include <coppice/runtime/queue/shards/shard_watch_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::uint32_t letters_at_once = 100;
constexpr std::size_t deletions_per_commit = 10'000;

}  // namespace

// ---- construction and shutdown ------------------------------------------------------------------

/// A partition moves once its running deliveries are settled. Its mailbox goes along.
class partition::move_check final : public attachment {
 public:
  explicit move_check(partition& of) : of_(of) {}
  std::optional<bool> has_work() noexcept override {
    if (of_.here_.state() != cell_state::running || of_.record_.in_turn()) return true;
    if (of_.is_busy()) of_.in_turn([this] { of_.withdraw_deliveries(); });
    return of_.is_busy();
  }

 private:
  partition& of_;
};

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
      failed_(std::make_unique<failed_messages>()),
      loader_(std::make_unique<partition_loader>(names_.prefix(), limiter_->spec, *policy_, engine_,
                                                 context_of(here_).limits.rows_per_load)),
      streams_(std::make_unique<stream_table>()),
      permits_(*limiter_, cell_ptr{&here_}),
      early_(policy_->early_window()),
      token_(queue_registry::of(here_.home()).is_blame_token_taken),
      random_(here_.home().clock.rouse
                  ? std::random_device{}()
                  : static_cast<std::minstd_rand::result_type>(here_.home().seed ^ here_.number())),
      monitor_(*limiter_, here_.home().health) {
  const auto& shards = durable_registry::of(here_.home()).sharded;
  adoption_ = std::vector(shards ? shards->size() : 1, outbox_adoption{policy_->rows_to_adopt()});
  if (shards) other_shards_ = std::make_unique<shard_adoption>(*this, shards);
  if (shards && context_of(here_).rules.bypass_silent_shards)
    shard_watch_ = std::make_unique<shard_watch>(*this, shards);
  record_.set_commit_hook(this);
  if (policy_->gathers_commits()) record_.always_gather();
  if (context_of(here_).nodes > 1 && !policy_->own_capacity())
    quota_.emplace(limiter_->spec.capacity);
  attachment::of<move_check>(here_, *this);
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<wait&>(w).owner->on_alarm(); };
  here_.home().reclaimers.add(this, [this, self = incarnation_ref{here_}] {
    if (here_.home().memory >= memory_pressure::high) self.post([this] { engine_.drop_cache(); });
  });
}

partition::~partition() {
  here_.home().reclaimers.remove(this);
  token_.release(token_.holder());
  release();
  limiter_->messages -= size();
  monitor_.set_active(false);
  withdraw_failing_report();
  alarm_.forget();
  permits_.return_all(schedule_.in_flight());
}

void partition::close() {
  closed_ = true;
  monitor_.set_active(false);
  release();
  withdraw_deliveries();
}

/// Takes back what is being read and what no handler has started.
void partition::withdraw_deliveries() {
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

// ---- commands -----------------------------------------------------------------------------------

std::optional<store::look> partition::question(const queue_call& c) {
  using enum queue_call::verb;
  if (c.what == drop_waiting && schedule_.find(c.number))
    return store::look{row_of_message(c.number)};
  const bool takes_letters = c.what == retry || (c.what == drop && policy_->sweep());
  if (c.what == letter || (takes_letters && c.number != 0)) {
    const std::string first = names_.row_key('d', c.number);
    return store::look{{}, 1, first + '/', first + '0'};
  }
  // A letter that fails again at once has a higher number, and is not retried a second time.
  if (c.what == letters || takes_letters)
    return store::look{
        {}, letters_at_once, names_.prefix() + "d/", names_.row_key('d', state_.last + 1)};
  return std::nullopt;
}

std::optional<store::look> partition::read(const queue_call& c, const store::record& found,
                                           store::look last, queue_report& to) {
  using enum queue_call::verb;
  if (c.what == drop_waiting) {
    drop_message(c.number, last.key, found.value, to);
    return std::nullopt;
  }
  for (const store::piece& row : found.rows) {
    dead_event l;
    if (!read_value(row.value, l)) continue;
    l.what.is_overtaken = ledger_.is_overtaken(l.what.number);
    if (c.what == drop) {
      if (!letters_.contains(l.what.number)) continue;
      delete_letter(l.what.number, &l);
      ++to.changed;
      continue;
    }
    if (c.what == retry) {
      rekey_letter(l);
      if (!requeue_letter(l)) continue;
      ++to.changed;
      to.overtaken += l.what.is_overtaken;
      continue;
    }
    event_row e;
    if (block_reader event{std::make_shared<const std::string>(std::move(l.event))};
        c.what == letter && event.next(e))
      l.what.event = message_as_json(
          here_.home(), limiter_->spec.id, limiter_->message_type(),
          schemas_.contains(e.shape) ? schemas_.at(e.shape) : stored_schema{}, e.body);
    to.letters.push_back(std::move(l.what));
  }
  if (c.what == letter || c.what == letters || c.number != 0 || found.rows.empty())
    return std::nullopt;
  last.from = found.rows.back().key + '\0';
  return last;
}

bool partition::drop_some(const queue_call& c, queue_report& to) {
  if (c.what != queue_call::verb::drop) return false;
  for (std::size_t n = 0; n < deletions_per_commit; ++n, ++to.changed) {
    if (c.number == 0 ? letters_.empty() : !letters_.contains(c.number)) return false;
    delete_letter(c.number == 0 ? letters_.begin()->first : c.number);
  }
  return true;
}

void partition::answer(const queue_call& c, queue_report& to) {
  using enum queue_call::verb;
  if ((c.what == pause || c.what == resume) && state_.paused != (c.what == pause)) {
    record_.will_change();
    state_.paused = c.what == pause;
    early_.on_other_change();
    ++to.changed;
  }
  if (c.what == retry_waiting) to.changed = hasten_retries(c);
  // The reply of a turn that changes something is stored in the record, and a listing is too large.
  if (c.what == locate) to.located = locate_messages(c);
  else dispatch();
  to.waiting = schedule_.size() - schedule_.in_flight();
  to.aside = schedule_.awaiting_retry();
  to.in_hand = schedule_.in_flight();
  to.dead = letters_.size();
  if (const partition_schedule::event* const e = schedule_.oldest())
    to.oldest = std::int64_t{e->born} * 1'000;
  to.paused = state_.paused;
  to.handled = monitor_.handled();
  to.lately = monitor_.handled_recently();
}

// ---- retrying and deleting dead letters ---------------------------------------------------------

/// Succeeds even if the queue is full: the message was acknowledged, and needs no additional space.
bool partition::requeue_letter(dead_event& letter) {
  const std::uint64_t dead = letter.what.number;
  event_row e;
  block_reader from{std::make_shared<const std::string>(std::move(letter.event))};
  if (!letters_.contains(dead) || !from.next(e)) return false;
  std::optional<letter_origin> origin;
  if (const letter_origin* const known = ledger_.origin_of(dead)) origin = *known;
  erase(remove_letter(dead));
  ++limiter_->messages;
  const std::uint64_t number = append(e.key, e.shape, e.body, e.trace, e.sender, e.caller);
  if (origin) {
    ledger_.track(number, *origin);
    write(names_.row_key('o', number), *origin);
  }
  return true;
}

std::string partition::remove_letter(std::uint64_t number) {
  touch();
  settle_permanently(number);
  const std::uint32_t died = letters_.extract(number).mapped();
  free_room();
  return names_.letter_key(number, died);
}

void partition::delete_letter(std::uint64_t number, const dead_event* content) {
  log(actor_, log_level::warning, "a dead letter is deleted",
      {{"queue", limiter_->spec.id},
       {"number", letter_number(number, names_.index())},
       {"why", "`coppice queue drop`"}});
  limiter_->deleted.add(1);
  if (const letter_origin* const origin = ledger_.origin_of(number); origin && origin->is_overtaken)
    overtake_letters(origin->key, number);  // the key's older letters need the mark
  settle_position(number);
  std::string row = remove_letter(number);
  if (content) cancel_reminder_in(*content);
  if (content || !policy_->sweep()) return erase(std::move(row));
  // The row stays until it is read. If the partition ends before, it is a dead letter again.
  look({row}, [this, row](const store::record& found) {
    if (closed_) return;
    touch();
    if (dead_event letter; read_value(found.value, letter)) cancel_reminder_in(letter);
    erase(row);
  });
}

void partition::cancel_reminder_in(const dead_event& letter) {
  event_row e;
  block_reader from{std::make_shared<const std::string>(letter.event)};
  const std::string body = from.next(e) ? policy_->cancellation_for(e.body) : std::string{};
  if (body.empty()) return;
  ++limiter_->messages;
  append(e.key, e.shape, body, {}, e.sender);
}

// ---- changed keys -------------------------------------------------------------------------------
// Messages whose event has another `key` in this build than in the build that stored them. They
// become dead letters (see `partition_policy::route`), and get their new key when they are retried.

/// The message stays in this partition. That is enough for a durable consumer, which deduplicates
/// the messages of each partition separately.
void partition::rekey_letter(dead_event& letter) {
  const std::uint64_t number = letter.what.number;
  if (!letters_.contains(number) || !context_of(here_).rules.check_stored_key) return;
  block_reader stored{std::make_shared<const std::string>(letter.event)};
  event_row e;
  if (!stored.next(e) || !e.caller.empty() || !schemas_.contains(e.shape) ||
      !schemas_.verdict_on(e.shape).conflict.empty())
    return;
  const auto key = event_key_in(limiter_->message_type(), e.body);
  if (!key || order_hash(*key) == e.key) return;
  e.key = order_hash(*key);
  block_writer rekeyed;
  rekeyed.add(e);
  letter.event = rekeyed.take();
  rekey_position(number, e.key);
  if (!ledger_.origin_of(number)) return;
  const letter_origin origin{ledger_.first_number(number), e.key};
  ledger_.settle(number);
  ledger_.track(number, origin);
}

// ---- health and gauges --------------------------------------------------------------------------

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
      oldest = std::min(oldest, e.due != 0 ? tick{e.due} : now - (wall - ms_of(e.born)));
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
