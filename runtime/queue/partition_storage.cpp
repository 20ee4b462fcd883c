// SPDX-License-Identifier: BSD-3-Clause
// A partition's use of the store: opening, committing, and reading messages that are not cached.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/activity/results_private.hpp>
#include <coppice/runtime/queue/numbering_private.hpp>
#include <coppice/runtime/queue/partition_loader_private.hpp>
#include <coppice/runtime/queue/shards/shard_adoption_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::size_t max_changed_row_bytes = std::size_t{4} << 20;
/// Counted for each row, so that the number of rows is bounded too.
constexpr std::size_t bytes_per_changed_row = 256;

}  // namespace

// ---- opening ------------------------------------------------------------------------------------

std::optional<store::look> partition::next_question() {
  if (auto rows = loader_->next_request()) return rows;
  if (quota_ && !quota_->is_loaded()) return names_.sizes_question();
  return std::nullopt;
}

const store::address& partition::store_for_question() const {
  return loader_->is_complete() ? reachable_store() : record_.store_address();
}

void partition::take_rows(const store::record& found) {
  if (!loader_->is_complete()) return loader_->take(found, here_.now(), wall_now());
  refresh_quota(found);
  quota_->on_loaded();
}

void partition::open() {
  partition_loader::contents found = std::exchange(loader_, nullptr)->release();
  // Each entry is freed at once, because the memory may not suffice for two copies of a backlog.
  for (auto at = found.messages.begin(); at != found.messages.end();) {
    const auto& [number, e] = *at;
    schedule_.add(number, e.key, e.due, e.born, e.receiver, e.sender);
    at = found.messages.erase(at);
  }
  *failed_ = std::move(found.failed);
  letters_ = std::move(found.dead_letters);
  limiter_->messages += size();
  record_.will_change();
  schemas_.open();
  skip_used_numbers();
  take_over();
  if (activity_results* const results = policy_->results()) results->on_open(state_.last);
  for (store::piece& row : found.notes) {
    const char kind = names_.kind_in(row.key);
    const std::uint64_t number = names_.number_in(row.key);
    if (kind == 'n' && other_shards_) other_shards_->load_note(number, row);
    if (kind == 'r') clear_suspicion(number);
    if (kind != 'o') continue;
    // An older release leaves the origin behind when it retries or deletes a dead letter.
    const bool needed = schedule_.find(number) || letters_.contains(number);
    if (letter_origin origin; needed && read_value(row.value, origin))
      ledger_.track(number, origin);
    else if (!is_commit_full()) erase(row.key);  // otherwise when it next opens
  }
  load_streams(found.notes);
  update_gauges();
  here_.push(new event_node<resume_partition>({}));  // delivers once this turn is committed
}

/// The record may be older than what the consumers remember.
void partition::skip_used_numbers() {
  constexpr std::uint64_t tolerated_seconds = 60;
  state_.last = std::max(state_.last, limiter_->last_numbers[names_.index()].load());
  // On one store, the consumers go back too, and small numbers keep their records small.
  if (!other_shards_ || !context_of(here_).rules.number_from_clock) return;
  const std::uint64_t floor = number_floor(wall_now()),
                      ahead = seconds_ahead_of_floor(state_.last, floor);
  state_.last = std::max(state_.last, floor);
  if (ahead > tolerated_seconds && !limiter_->has_warned_of_numbers.exchange(true))
    log(actor_, log_level::warning,
        "message numbers are ahead of this node's clock; check the clocks, and until they have "
        "caught up, restore all shards if one loses commits, or new messages can be dropped",
        {{"queue", limiter_->spec.id}, {"seconds", ahead}});
}

/// In a cluster, the group asks for a version check when nodes come and go.
bool partition::needs_version_checks() const {
  return context_of(here_).nodes <= 1 && durable_registry::has_other_writers(here_.home());
}

// ---- committing ---------------------------------------------------------------------------------

/// Events enqueued since the last commit are delivered with this commit.
void partition::before_commit() {
  block_log::pieces put;
  const bool was_congested = is_congested();
  engine_.commit(put);
  if (was_congested) update_input();
  for (store::piece& p : put) record_.add_row_to_commit(std::move(p));
  watch_commit();
  if (!record_.in_turn()) dispatch();  // otherwise a suspended turn dispatches when it ends
  publish_size();
  write_streams();
}

void partition::add(block_log::pieces&& all) {
  if (!all.empty()) touch();
  for (store::piece& p : all) record_.add_row(std::move(p));
}

/// Defers the output until all earlier writes are committed.
void partition::hold(deferred_output* x) {
  if (record_.in_turn()) record_.defer(x);
  else record_.defer_to_commit(x);
}

// ---- the size of a commit -----------------------------------------------------------------------
// Keeps a partition's commits within what every engine takes. A retry record and a dead letter
// contain their message, and any number of deliveries may fail while one commit is in flight.

/// Lets the partition continue when the rows that have filled a commit are written.
class partition::commit_end final : public deferred_output {
 public:
  explicit commit_end(partition& of) noexcept : of_(of) {}
  void release() noexcept override {
    of_.changed_row_bytes_ = 0;
    of_.wake_at(of_.here_.now() + 1);
  }
  bool outlives() const noexcept override { return false; }

 private:
  partition& of_;
};

void partition::change_row(store::piece row) {
  early_.on_other_change();
  count_changed_bytes(row.key.size() + row.value.size());
  record_.add_row(std::move(row));
}

/// The count spans commits, so that it needs no knowledge of which commit a row joins. That costs
/// one wait for a commit each time it reaches the limit.
void partition::count_changed_bytes(std::size_t bytes) {
  const bool was_full = is_commit_full();
  changed_row_bytes_ += bytes + bytes_per_changed_row;
  if (!was_full && is_commit_full()) hold(new commit_end{*this});
}

bool partition::is_commit_full() const noexcept {
  return changed_row_bytes_ > max_changed_row_bytes;
}

void partition::settle_or_postpone(std::unique_ptr<pending_delivery> p, errc code, bool begun,
                                   cause_ptr why) {
  const bool writes_row = code != errc{} || !p->what.event.caller.empty();
  if (!writes_row || !is_commit_full()) settle(*p, code, begun, why);
  else postponed_.push_back({std::move(p), code, begun, std::move(why)});
}

void partition::settle_postponed() {
  while (!postponed_.empty() && !is_commit_full()) {
    const delivery_outcome next = std::move(postponed_.front());
    postponed_.pop_front();
    settle(*next.delivery, next.code, next.begun, next.why);
  }
}

std::size_t partition::max_foreign_bytes() const {
  constexpr std::size_t room_for_causes = std::size_t{64} << 10;
  return durable_registry::of(here_.home()).max_value_bytes - room_for_causes;
}

// ---- reading ------------------------------------------------------------------------------------

/// Reads the retry record of an event that awaits a retry, or else a whole block.
void partition::read_next() {
  if (reads_.is_reading()) return;
  const std::optional<std::uint64_t> number = reads_.choose_next();
  const std::uint64_t retried = number && schedule_.find(*number)->due != 0 ? *number : 0;
  std::string key;
  if (retried != 0) key = names_.row_key('t', retried);
  else key = number ? engine_.where(*number) : engine_.with_gaps();
  if (key.empty()) return;
  reads_.begin_read(retried);
  look({key}, [this, key](const store::record& found) {
    if (!found.value.empty()) return have_read(found);
    // Another owner may just have deleted the row. The next read follows a version check.
    look({key}, [this](const store::record& again) { have_read(again); });
  });
}

void partition::look(store::look what, std::function<void(const store::record&)> then) {
  ask_store(
      record_.store_address(), std::move(what),
      [then = std::move(then)](const result<store::record>& found) { then(found.value()); }, true);
}

const store::address& partition::reachable_store() const {
  return other_shards_ ? other_shards_->shards().reachable : record_.store_address();
}

void partition::have_read(const store::record& found) {
  const std::uint64_t retried = reads_.end_read();
  if (retried == 0) {
    block_log::pieces rewritten;
    engine_.has_read(found.value, rewritten);
    if (!context_of(here_).rules.keep_waiting_in_block)
      for (store::piece& row : rewritten) row.value.clear();
    add(std::move(rewritten));
    for (auto at = reads_.after(0); at && !is_commit_full(); at = reads_.after(*at)) {
      block_log::taken what;
      if (schedule_.find(*at)->due != 0 || !engine_.take(*at, what)) continue;
      auto p = std::make_unique<pending_delivery>(*this, *at, reads_.remove(*at));
      p->what = std::move(what);
      deliver(std::move(p));
    }
  } else if (reads_.contains(retried) && !is_commit_full()) {
    auto p = std::make_unique<pending_delivery>(*this, retried, reads_.remove(retried));
    read_value(found.value, p->past);
    p->what.bytes = std::make_shared<const std::string>(std::exchange(p->past.event, {}));
    if (!block_reader{p->what.bytes}.next(p->what.event)) p->what.event = {p->number};
    deliver(std::move(p));
  }
}

}  // namespace coppice::detail
