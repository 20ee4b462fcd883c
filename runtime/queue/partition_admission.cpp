// SPDX-License-Identifier: BSD-3-Clause
// How messages enter a partition: from callers, from senders' outboxes and from a partitioned
// broker, within the queue's size limit.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/queue/activity/caller_private.hpp>
#include <coppice/runtime/queue/admission_private.hpp>
#include <coppice/runtime/queue/broker/stream_ledger_private.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/runtime/queue/partition_loader_private.hpp>
#include <coppice/runtime/queue/shards/shard_adoption_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// The limit for bytes that wait for the next commit, which must fit into one message. Beyond it,
/// further messages wait in the mailbox.
constexpr std::size_t max_uncommitted_bytes = std::size_t{8} << 20;

constexpr tick room_poll_ms = 250;

/// Stored: fields are appended.
struct partition_size {
  std::uint64_t messages = 0;  ///< with the dead letters
};

/// For `event_row::caller`.
std::string caller_of_activity(const stored_message& x) {
  return x.nonce == 0 ? std::string{} : row_value(activity_caller{x.from, x.nonce});
}

}  // namespace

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

/// When the message is due, it is delivered if it only has additional fields. Otherwise it waits
/// for a build that can decode it, or becomes a dead letter if it is no event at all.
result<done> partition::enqueue(const queue_stray& e) {
  if (e.fields.size() > std::min(max_uncommitted_bytes, max_foreign_bytes()))
    return refuse(error{errc::invalid, "the message is too large: it has " +
                                           std::to_string(e.fields.size()) + " bytes"});
  return admit(partition_schedule::no_key, stored_schema{e.shape, e.names, e.event}, e.fields);
}

bool partition::is_congested() const noexcept {
  return engine_.uncommitted() > max_uncommitted_bytes;
}

void partition::update_input() noexcept {
  record_.pause_input(is_congested() || (quota_ && quota_->delays_messages()));
}

error partition::refuse(error why) {
  limiter_->refused.add(1);
  return error_access::of(why) == execution::declined ? why : error_access::refusal(std::move(why));
}

/// `other`: the message's schema, if it is not this build's.
result<done> partition::admit(std::uint32_t key, std::optional<stored_schema> other,
                              std::string_view body) {
  if (!take_room())
    return refuse(error{errc::limit, "the queue is full: '" + limiter_->spec.id +
                                         "' has reached its `capacity` of " +
                                         std::to_string(limiter_->spec.capacity) +
                                         " messages and dead letters"});
  const deferral_scope forwarded;
  append(key, other ? schemas_.number_of(*other) : schemas_.own_number(), body,
         current_packed_context());
  watch_quota();
  return done{};
}

std::uint64_t partition::append(std::uint32_t key, std::uint32_t shape, std::string_view body,
                                std::string_view trace, std::uint64_t sender,
                                std::string_view caller) {
  record_.will_change();
  const std::int64_t now = wall_now();
  const auto milliseconds = static_cast<std::uint32_t>(now % 1'000);
  const event_row e{++state_.last, key,   seconds_of(now), shape, body,
                    milliseconds,  trace, sender,          caller};
  schedule_.add(e.number, key, 0, e.born, policy_->receiver_of(body), policy_->sender_of(e));
  engine_.enqueue(e);
  limiter_->enqueued.add(1);
  if (is_congested()) update_input();
  return e.number;
}

// ---- the size limit -----------------------------------------------------------------------------
// How a partition enforces `queue_options::capacity`. The rule for several nodes is `queue_quota`.

/// Counts one more message, unless the queue is full.
bool partition::take_room() {
  const std::uint64_t here = limiter_->messages++;
  if (quota_ ? quota_->admits(size()) : here < limiter_->spec.capacity) return true;
  --limiter_->messages;
  return false;
}

void partition::free_room() {
  --limiter_->messages;
  if (quota_) quota_->shrink(size());
}

void partition::refresh_quota(const store::record& sizes) {
  std::uint64_t others = 0;
  for (const store::piece& row : sizes.rows) {
    partition_size stored;
    read_value(row.value, stored);
    if (row.key != names_.size_key()) others += stored.messages;
    else if (loader_) quota_->restore_published(stored.messages);
  }
  quota_->refresh(loader_ ? loader_->message_count() : size(), others, here_.now());
}

/// Renews the quota when it is used up. Messages wait for that, unless the queue is full.
void partition::watch_quota() {
  if (!quota_ || closed_) return;
  const tick now = here_.now();
  if (const tick next = quota_->next_read(now)) return wake_at(next);
  if (!quota_->begin_read(size(), now)) return;
  update_input();
  ask_store(
      reachable_store(), names_.sizes_question(),
      [this](const result<store::record>& sizes) {
        quota_->end_read();
        update_input();
        refresh_quota(sizes.value());
      },
      true);
}

void partition::publish_size() {
  if (!quota_) return;
  if (const auto count = quota_->publish(size()))
    record_.add_row_to_commit(
        {names_.size_key(), *count == 0 ? std::string{} : row_value(partition_size{*count})});
}

// ---- outbox rows --------------------------------------------------------------------------------
// How a partition takes messages from senders' outboxes: the shell around `outbox_adoption`. It
// deletes their rows in the commit that enqueues them, so the version check of its record makes
// that happen once, even with two owners. Rows on other shards need `shard_adoption`.

bool partition::has_room_for_rows() const noexcept {
  if (const auto capacity = policy_->own_capacity()) return size() < *capacity;
  return quota_ ? quota_->admits(size()) : limiter_->messages < limiter_->spec.capacity;
}

partition_backlog partition::look_for_rows() {
  for (outbox_adoption& from : adoption_) from.on_notified();
  dispatch();
  if (!policy_->reports_backlog()) return {};
  return {size(), quota_ ? quota_->is_full() : !has_room_for_rows()};
}

void partition::scan_outbox(tick now) {
  if (closed_) return;
  for (std::size_t shard = 0; shard < adoption_.size(); ++shard) {
    outbox_adoption& from = adoption_[shard];
    if (!from.is_scan_due(now)) {
      if (const tick due = from.next_due()) wake_at(due);
    } else if (!has_room_for_rows()) {
      wake_at(now + room_poll_ms);  // another partition may make room, and does not tell this one
    } else if (!other_shards_ || other_shards_->may_scan(shard)) {
      // A scan before the last adoption is committed would find the same rows again.
      scan_to_adopt(
          other_shards_ ? other_shards_->shards().each[shard] : record_.store_address(),
          from.begin_scan(wall_now() + policy_->scan_horizon()),
          [this, &from](const store::record& found) { adopt(from, found); },
          context_of(here_).rules.scan_after_adoption);
    }
  }
  if (other_shards_) other_shards_->delete_noted_rows();
}

void partition::scan_to_adopt(const store::address& at, store::look what,
                              std::function<void(const store::record&)> take, bool after_commit) {
  const std::uint64_t scan = other_shards_ ? other_shards_->begin_scan(at) : 0;
  ask_store(
      at, std::move(what),
      [this, scan, take = std::move(take)](const result<store::record>& found) {
        take(found.value());
        if (other_shards_) other_shards_->end_scan(scan);
      },
      after_commit);
}

void partition::adopt(outbox_adoption& from, const store::record& found) {
  // A commit during a command's suspended turn would store the messages, but not delete the rows.
  if (record_.may_suspend()) return from.discard();
  if (other_shards_ && is_congested()) return from.discard();  // each shard adds a page to a commit
  from.take(found, here_.now(), wall_now(), [this](const store::piece& row) {
    if (closed_ || !has_room_for_rows()) return false;
    adopt_row(row);
    return true;
  });
}

void partition::adopt_row(const store::piece& row) {
  const bool is_remote = other_shards_ && other_shards_->is_remote(row.key);
  if (is_remote && !other_shards_->claim(row.key)) return;
  record_.will_change();
  if (!is_remote) erase(row.key);
  outbox_row stored;
  std::uint32_t shape = schemas_.own_number();
  if (!read_value(row.value, stored)) {
    stored.messages = {{partition_schedule::no_key, row.value}};
    shape = schemas_.number_of({});  // it becomes a dead letter
  } else if (const stored_schema of{stored.shape, stored.names, stored.event};
             !of.shape.empty() && of != limiter_->event_schema.as_stored()) {
    shape = schemas_.number_of(of);
  }
  const bool unwraps = policy_->must_unwrap(stored);
  std::uint64_t sender = 0;  // the messages of an inbox name their sender themselves
  if (!policy_->schedules_by_receiver())
    if (const auto key = parse_outbox_key(row.key)) sender = sender_hash(key->sender);
  for (const outbox_row::message& message : stored.messages) {
    ++limiter_->messages;
    if (stored_message x; unwraps && read_value(message.body, x))
      append(order_hash(x.to), schemas_.number_of({x.shape, x.names, x.event}), x.fields,
             message.trace, sender, caller_of_activity(x));
    else
      append(message.order, unwraps ? schemas_.number_of({}) : shape, message.body, message.trace,
             sender);
  }
}

// ---- streams ------------------------------------------------------------------------------------
// How a partition holds the records of a partitioned broker. They keep their offsets, so durable
// consumers recognise them whether they come from the store or from the broker.

stream_state partition::sync(const stream_sync& request) {
  record_.will_change();
  const stream_table::stream stream = streams_->ledgers.try_emplace(request.stream).first;
  stream_ledger& ledger = stream->second;
  ledger.update(request);
  streams_->changed.insert(request.stream);
  std::uint32_t accepted = 0;
  for (const moved_record& r : request.records) {
    if (!ledger.has(r.offset)) {
      if (is_congested() || !take_room()) break;
      const std::uint64_t number = append_record(request.stream, r);
      ledger.open(r.offset, r.key);
      streams_->positions[number] = {stream, r.offset, r.key};
      write(names_.row_key('p', number), position_row{request.stream, r.offset, r.key});
    }
    ++accepted;
  }
  watch_quota();
  stream_state state = ledger.state(state_.last - schedule_.size());
  state.accepted = accepted;
  return state;
}

std::uint64_t partition::append_record(const std::string& stream, const moved_record& r) {
  constexpr std::size_t excerpt_bytes = 1'000;
  if (r.fields.size() <= max_foreign_bytes())
    return append(r.key, schemas_.number_of({r.shape, r.names, r.event}), r.fields, r.trace);
  log(actor_, log_level::error,
      "a record is too large for the store, and becomes a dead letter with only its first bytes",
      {{"queue", limiter_->spec.id},
       {"stream", stream},
       {"offset", r.offset},
       {"bytes", r.fields.size()}});
  return append(r.key, schemas_.number_of({}), row_value(r.fields.substr(0, excerpt_bytes)),
                r.trace);
}

void partition::write_streams() {
  for (const std::string& name : std::exchange(streams_->changed, {}))
    record_.add_row_to_commit(
        {names_.prefix() + "q/" + name, row_value(streams_->ledgers[name].row())});
}

/// Requires the messages and the origins of the dead letters.
void partition::load_streams(std::vector<store::piece>& rows) {
  for (const store::piece& row : rows)
    if (stream_row stored; names_.kind_in(row.key) == 'q' && read_value(row.value, stored))
      streams_->ledgers.emplace(row.key.substr(names_.prefix().size() + 2), stored);
  for (store::piece& row : rows) {
    if (names_.kind_in(row.key) != 'p') continue;
    const std::uint64_t number = names_.number_in(row.key);
    position_row stored;
    // An older release leaves the row behind when it removes the message.
    if (!ledger_.is_open(number) || !read_value(row.value, stored)) {
      if (!is_commit_full()) erase(std::move(row.key));  // otherwise when it next opens
      continue;
    }
    const stream_table::stream stream = streams_->ledgers.try_emplace(stored.stream).first;
    stream->second.open(stored.offset, stored.key);
    streams_->positions[number] = {stream, stored.offset, stored.key};
  }
}

bool partition::has_position(std::uint64_t number) const {
  return streams_->positions.contains(ledger_.first_number(number));
}

void partition::settle_position(std::uint64_t number) {
  const auto found = streams_->positions.extract(ledger_.first_number(number));
  if (!found) return;
  found.mapped().of->second.settle(found.mapped().offset, found.mapped().key);
  erase(names_.row_key('p', found.key()));
}

void partition::rekey_position(std::uint64_t number, std::uint32_t key) {
  const auto found = streams_->positions.find(ledger_.first_number(number));
  if (found == streams_->positions.end()) return;
  stream_table::position& own = found->second;
  own.of->second.rekey(std::exchange(own.key, key), key);
  write(names_.row_key('p', found->first), position_row{own.of->first, own.offset, key});
}

void partition::mark_position(call_mark& mark, delivery_progress& told) {
  const auto& positions = streams_->positions;
  const auto found = positions.find(ledger_.first_number(mark.event));
  if (found == positions.end()) return;
  const stream_table::position& own = found->second;
  mark.lane = own.of->first;
  mark.event = delivery_number(own.offset);
  delivery_progress by_offset = own.of->second.progress(told.epoch);
  if (told.origin != 0) by_offset.origin = mark.event;
  if (told.previous != 0) {
    const auto letter = positions.find(told.previous);
    const bool is_known = letter != positions.end() && letter->second.of == own.of;
    by_offset.previous = is_known ? delivery_number(letter->second.offset) : mark.event - 1;
  }
  told = std::move(by_offset);
}

}  // namespace coppice::detail
