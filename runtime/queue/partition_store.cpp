// SPDX-License-Identifier: BSD-3-Clause
// A partition's use of the store: opening, enqueueing, and reading events that are not cached.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/admission_private.hpp>
#include <coppice/runtime/queue/partition_loader_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <limits>

namespace coppice::detail {

namespace {

/// The limit for bytes that wait for the next commit, which must fit into one message. Beyond it,
/// as during a store outage, events are refused.
constexpr std::size_t max_uncommitted_bytes = std::size_t{8} << 20;

}  // namespace

// ---- opening ------------------------------------------------------------------------------------

std::optional<store::look> partition::next_question() {
  if (auto rows = loader_->next_request()) return rows;
  if (quota_ && !quota_->is_loaded()) return names_.sizes_question();
  return std::nullopt;
}

void partition::take_rows(const store::record& found) {
  if (!loader_->is_complete()) return loader_->take(found, here_.now(), wall_now());
  refresh_quota(found);
  quota_->on_loaded();
}

void partition::open() {
  partition_loader::contents found = std::exchange(loader_, nullptr)->release();
  for (const auto& [number, e] : found.messages)
    schedule_.add(number, e.key, e.due, e.born, e.receiver);
  letters_.load(std::move(found.dead_letters));
  limiter_->dead_letters += letters_.size();
  limiter_->messages += schedule_.size();
  record_.will_change();
  schemas_.open();
  state_.last = std::max(state_.last, limiter_->last_numbers[names_.index()].load());
  take_over();
  for (store::piece& row : found.notes) {
    const char kind = names_.kind_in(row.key);
    const std::uint64_t number = names_.number_in(row.key);
    if (kind == 'r') clear_suspicion(number);
    if (kind != 'o') continue;
    // An older release leaves the origin behind when it retries or deletes a dead letter.
    const bool needed = schedule_.find(number) || letters_.contains(number);
    if (letter_origin origin; needed && read_value(row.value, origin))
      ledger_.track(number, origin);
    else if (!is_commit_full()) erase(row.key);  // otherwise when it next opens
  }
  load_streams(found.notes);
  expire_letters();
  update_gauges();
  here_.push(new event_node<resume_partition>({}));  // delivers once this turn is committed
}

/// In a cluster, the group asks for a version check when nodes come and go.
bool partition::needs_version_checks() const {
  return context_of(here_).nodes <= 1 && durable_registry::has_other_writers(here_.home());
}

// ---- enqueueing ---------------------------------------------------------------------------------

result<done> partition::enqueue(std::uint32_t key, const char* wrong) {
  std::string_view body{reinterpret_cast<const char*>(blank_.data()), blank_.size()};
  std::optional<stored_schema> other;
  if (const call_mark* const mark = record_.mark(); mark && mark->original) {
    body = mark->original->fields;
    other = stored_schema{mark->original->shape, names_of(*mark->original),
                          limiter_->event_schema.event};
  }
  if (const auto fits = check_storable(limiter_->event, limiter_->event_schema, body, wrong); !fits)
    return refuse(fits.error());
  if (other) record_.will_store_message(limiter_->spec.id, *other);
  else record_.will_store(limiter_->spec.id, {data_role::message, &limiter_->event_schema});
  return admit(key, other, body);
}

/// When the message is due, it is delivered if it only has additional fields. Otherwise it becomes
/// a dead letter, which a build that can decode it may retry.
result<done> partition::enqueue(const queue_stray& e) {
  if (e.fields.size() > std::min(max_uncommitted_bytes, max_foreign_bytes()))
    return refuse(error{errc::invalid, "the message is too large: it has " +
                                           std::to_string(e.fields.size()) + " bytes"});
  return admit(partition_schedule::no_key, stored_schema{e.shape, e.names, e.event}, e.fields);
}

bool partition::is_congested() const noexcept {
  return engine_.uncommitted() > max_uncommitted_bytes;
}

error partition::refuse(error why) {
  limiter_->refused.add(1);
  return error_access::of(why) == execution::declined ? why : error_access::refusal(std::move(why));
}

/// `other`: the message's schema, if it is not this build's.
result<done> partition::admit(std::uint32_t key, std::optional<stored_schema> other,
                              std::string_view body) {
  if (is_congested())
    return refuse(error{errc::overloaded, "the store is unavailable or slow, and " +
                                              std::to_string(engine_.uncommitted()) +
                                              " bytes wait for it"});
  if (!take_room())
    return refuse(error{errc::limit, "the queue is full: '" + limiter_->spec.id +
                                         "' has reached its `capacity` (`most`) of " +
                                         std::to_string(limiter_->spec.most) + " messages"});
  const deferral_scope forwarded;
  append(key, other ? schemas_.number_of(*other) : schemas_.own_number(), body,
         current_packed_context());
  watch_quota();
  return done{};
}

std::uint64_t partition::append(std::uint32_t key, std::uint32_t shape, std::string_view body,
                                std::string_view trace) {
  record_.will_change();
  const std::int64_t now = wall_now();
  const auto milliseconds = static_cast<std::uint32_t>(now % 1'000);
  const event_row e{++state_.last, key, seconds_of(now), shape, body, milliseconds, trace};
  schedule_.add(e.number, key, 0, e.born, policy_->receiver_of(body));
  engine_.enqueue(e);
  limiter_->enqueued.add(1);
  return e.number;
}

/// Events enqueued since the last commit are delivered with this commit.
void partition::before_commit() {
  block_log::pieces put;
  engine_.commit(put);
  for (store::piece& p : put) record_.add_row_to_commit(std::move(p));
  watch_commit();
  if (!record_.in_turn()) dispatch();  // otherwise a suspended turn dispatches when it ends
  publish_size();
  write_streams();
}

// ---- reading ------------------------------------------------------------------------------------

void partition::add(block_log::pieces&& all) {
  if (!all.empty()) touch();
  for (store::piece& p : all) record_.add_row(std::move(p));
}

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
  look({std::move(key)}, [this](const store::record& found) { have_read(found); });
}

void partition::look(store::look what, std::function<void(const store::record&)> then,
                     bool after_commit) {
  struct deferring_asker {
    partition& owner_partition;
    bool defers;
    void ask(cell* to, request* x, waiting& w, std::int64_t ms) {
      if (!defers) return owner_partition.here_.ask(to, x, w, ms);
      if (request* const ready = owner_partition.here_.prepare_ask(to, x, w, ms))
        owner_partition.hold(new deferred_send{cell_ptr{to}, ready});
    }
  } asker{*this, after_commit};
  detail_asked::make(asker, detail_ref::get(record_.store_address()), std::move(what),
                     std::numeric_limits<std::int64_t>::max())
      .then([this, then = std::move(then)](const result<store::record>& found) {
        in_turn([&] {
          then(found.value());
          dispatch();
        });
      });
}

/// Defers the output until all earlier writes are committed.
void partition::hold(deferred_output* x) {
  if (record_.in_turn()) record_.defer(x);
  else record_.defer_to_commit(x);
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
