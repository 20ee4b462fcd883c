// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/idempotency.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/fingerprint_private.hpp>
#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <iterator>
#include <utility>

namespace coppice::detail {

namespace {

/// A key's row is `i/<group>/<actor>/<key>/<expiry>`, so a key that is used again after its expiry
/// has another row. `x/<expiry>/<group>/<actor>/<key>/` lists the rows in the order of expiry.
constexpr std::string_view key_root = "i/", expiry_root = "x/";
constexpr std::size_t max_idempotency_key_bytes = 256,
                      max_kept_reply_bytes = std::size_t{512} << 10;
constexpr std::ptrdiff_t max_deferrals = 1'000;
/// The `content` of a deferral without a shape: it differs from the request, or may equal it.
constexpr std::uint64_t other_content = 0, any_content = 1;
/// The `reply_expiry` of a row that has only deferrals.
constexpr std::int64_t no_reply = 1;
/// A key gets a further row when it is used again after its expiry, until the next sweep.
constexpr std::uint32_t max_rows_of_key = 1'000;

std::string_view as_text(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

/// Whether a repeat would get the same error, unless the state has changed.
bool is_final(errc code) {
  return code == errc::failed || code == errc::invalid || code == errc::not_found ||
         code == errc::denied;
}

std::string_view name_of_event(const event_type& event) {
  return event.wire ? event.wire_name : event.type_name;
}

std::uint64_t content_hash(std::span<const std::uint64_t> canonical) {
  std::string content;
  for (const std::uint64_t hash : canonical) append_hex(content, hash, 16);
  return route_hash(content);
}

const std::vector<std::uint64_t>& canonical_of(const idempotency_record& row) {
  return row.canonical.empty() ? row.fingerprint : row.canonical;
}

std::uint64_t shape_hash(const idempotency_record& row) {
  return route_hash(row.event_shape + row.event_names);
}

/// Whether the event certainly equals the row's request: it has all of its fields, unchanged.
bool is_request_of(const idempotency_record& row, const fingerprint_view& event) {
  if (row.fingerprint.empty() || row.event_shape.empty()) return false;
  const std::string with_more = row.event_shape.substr(0, row.event_shape.size() - 1) + ',';
  return (event.shape == row.event_shape || event.shape.starts_with(with_more)) &&
         row.fingerprint.front() == event.encoded.front() &&
         have_equal_fields(event, {row.fingerprint, canonical_of(row), row.event_shape});
}

/// Whether the deferred event certainly differs from the row's request.
bool differs_from_request(const idempotency_record& row, const deferral& sent) {
  if (sent.shape == 0) return sent.content == other_content;
  return sent.shape == shape_hash(row) && sent.content != content_hash(canonical_of(row));
}

deferral deferral_for(const idempotent_event& event, std::span<const std::uint64_t> canonical) {
  return {{},
          route_hash(name_of_event(event.type)),
          route_hash(event.own.shape + event.own.names),
          content_hash(canonical)};
}

void count_deferral(std::vector<deferral>& all, const deferral& sent) {
  const auto equal = std::find_if(all.begin(), all.end(), [&sent](const deferral& d) {
    return d.receiver == sent.receiver && d.identity == sent.identity && d.shape == sent.shape &&
           d.content == sent.content && d.means == sent.means;
  });
  if (equal == all.end()) all.push_back(sent);
  else equal->further += sent.further + 1;
}

/// A full list forgets the fields of its events, except of those that equal the request.
void add_deferral(idempotency_record& row, const deferral& sent) {
  count_deferral(row.deferrals, sent);
  if (std::ssize(row.deferrals) <= max_deferrals) return;
  const std::uint64_t request_shape = shape_hash(row);
  for (deferral& listed : std::exchange(row.deferrals, {})) {
    const bool differs = differs_from_request(row, listed);
    if (differs || listed.shape != request_shape) {
      listed.content = differs ? other_content : any_content;
      listed.identity = listed.shape = 0;
    }
    count_deferral(row.deferrals, listed);
  }
}

/// To be called before the row gets this request, which forgotten events may equal.
void prepare_for_request(idempotency_record& row, std::span<const std::uint64_t> canonical) {
  if (std::ranges::equal(canonical_of(row), canonical)) return;
  for (deferral& listed : row.deferrals)
    if (listed.shape == 0) listed.content = any_content;
}

}  // namespace

// ---- before the handler -------------------------------------------------------------------------

idempotent_turn::idempotent_turn(persister& of, const idempotent_event& event, const schema& reply,
                                 bool is_asked)
    : persister_(of), event_schema_(event.own), reply_schema_(reply), is_asked_(is_asked) {
  if (event.idempotency_key.empty()) return;
  if (is_periodic() && event.idempotency_key.size() > max_idempotency_key_bytes) return;
  key_ = event.idempotency_key;
  if (event.failure) {
    refuse({errc::invalid,
            std::string{"a request with an idempotency key cannot be encoded: "} + event.failure});
    return;
  }
  if (key_.size() > max_idempotency_key_bytes) {
    refuse(invalid_request("an idempotency key must have at most 256 bytes; this one has " +
                           std::to_string(key_.size())));
    return;
  }
  fingerprint_ = encoded_fingerprint(name_of_event(event.type), event.fields);
  canonical_ = canonical_fingerprint(name_of_event(event.type), event.fields, event.own.shape);
  as_deferral_ = deferral_for(event, canonical_);
  prefix_ = std::string{key_root} + persister_.record().substr(2) + '/' + key_segment(key_) + '/';
  from_ = key_at_time(prefix_, persister_.wall_now() + 1);
  to_ = end_of_prefix(prefix_);
  if (!may_expire(persister_.own_group()->address->home())) from_ = prefix_;
  is_deferred_ = is_periodic();  // no period is a repeat, or leaves a reply
  if (const store::piece* const row = persister_.uncommitted_row(from_, to_)) take_row(*row);
  persister_.outbox().keyed_turn = this;
  persister_.outbox().has_set_reminder = false;
}

idempotent_turn::~idempotent_turn() {
  if (!prefix_.empty()) persister_.outbox().keyed_turn = nullptr;
}

std::optional<store::look> idempotent_turn::question() const {
  if (key_.empty() || stored_) return std::nullopt;
  return store::look{{}, max_rows_of_key, from_, to_};
}

void idempotent_turn::take(const store::record& found) {
  if (!found.rows.empty()) take_row(found.rows.back());
}

void idempotent_turn::take_row(const store::piece& row) {
  if (!read_value(row.value, stored_.emplace()))
    return refuse({errc::invalid, "the stored reply for the idempotency key '" + clipped(key_, 64) +
                                      "' is damaged"});
  stored_expiry_ = time_in_key(row.key, prefix_);
  has_reply_ = stored_->reply_expiry == 0 || stored_->reply_expiry > persister_.wall_now() ||
               (stored_->reply_expiry != no_reply && from_ == prefix_);
  const stored_message* const message = persister_.stored_in_turn();
  const bool is_own =
      (message && !message->reminder.empty()) || (is_from_itself() && !stored_->is_from_itself);
  const bool is_unfinished = stored_->reply_expiry == no_reply && !stored_->fingerprint.empty();
  is_listed_ = std::any_of(stored_->deferrals.begin(), stored_->deferrals.end(),
                           [this](const deferral& sent) { return has_returned(sent); });
  is_deferred_ = context_of(*persister_.own_group()->address).rules.separate_deferred_events &&
                 (is_periodic() || ((has_reply_ || is_unfinished) && is_own) || is_listed_);
  if (!is_new()) check_content();
}

bool idempotent_turn::is_periodic() const {
  const stored_message* const message = persister_.stored_in_turn();
  return message && message->period > 0;
}

bool idempotent_turn::is_from_itself() const {
  const stored_message* const message = persister_.stored_in_turn();
  return message && message->reminder.empty() && message->from == persister_.record().substr(2);
}

/// Messages do not name their sender, so an equal event that arrives first by the same way takes
/// the place of the deferred one.
bool idempotent_turn::has_returned(const deferral& sent) const {
  if (sent.identity != 0 && sent.identity != as_deferral_.identity) return false;
  // If the fields cannot be compared, only a certain repeat is refused, so that no event is lost.
  if (sent.shape == as_deferral_.shape
          ? sent.content != as_deferral_.content
          : differs_from_request(*stored_, sent) &&
                is_request_of(*stored_, {fingerprint_, canonical_, event_schema_.shape}))
    return false;
  const receiver_ptr group = persister_.own_group();
  const call_mark* const mark = persister_.mark();
  if (sent.receiver == group->backlog->id) {
    if (sent.means == sent_by::deliver) return is_from_itself();
    return !(mark && mark->delivery) && is_asked_ == (sent.means == sent_by::ask);
  }
  if (!mark || persister_.stored_in_turn()) return false;
  // A broker without partitions does not name the queue of a delivery.
  if (mark->lane.empty()) return sent.is_on_broker && mark->delivery;
  const std::string queue{mark->lane.substr(0, mark->lane.find('/'))};
  if (sent.receiver == queue) return true;
  const receiver_ptr source = durable_registry::of(group->address->home()).receiver_named(queue);
  const receiver_backlog* const topic = source ? source->backlog->topic.load() : nullptr;
  return topic && sent.receiver == topic->id;
}

void idempotent_turn::check_content() {
  const idempotency_record& first = *stored_;
  if (first.fingerprint.empty()) return;
  if (first.fingerprint.front() == fingerprint_.front()) {
    const std::string conflict =
        first.event_shape.empty()
            ? std::string{}
            : schema_conflict({first.event_shape, first.event_names}, event_schema_);
    if (!conflict.empty())
      return refuse({errc::unanswered,
                     "a request with the idempotency key '" + clipped(key_, 64) +
                         "' was executed, but this build cannot compare its fields: " + conflict});
    if (have_equal_fields({fingerprint_, canonical_, event_schema_.shape},
                          {first.fingerprint, canonical_of(first), first.event_shape}))
      return;
  }
  refuse(invalid_request(
      "the idempotency key '" + clipped(key_, 64) +
      "' was used for a request with other content; use a new key for each request"));
}

void idempotent_turn::refuse(const error& why) {
  stored_ = {{}, static_cast<std::uint8_t>(why.code()), why.why()->what, why.why()->kind};
  has_reply_ = true;
  is_deferred_ = false;
}

std::optional<error> idempotent_turn::stored_error() const {
  if (stored_->code != 0)
    return error{static_cast<errc>(stored_->code), cause_of_kind(stored_->kind, stored_->reply)};
  if (stored_->reply_shape.empty()) return std::nullopt;
  const std::string conflict =
      schema_conflict({stored_->reply_shape, stored_->reply_names}, reply_schema_);
  if (conflict.empty()) return std::nullopt;
  return unreadable_reply(conflict);
}

error idempotent_turn::unreadable_reply(const std::string& why) {
  return {errc::unanswered,
          "the request was executed, but this build cannot read its reply: " + why};
}

// ---- in and after the handler -------------------------------------------------------------------

void idempotent_turn::note_sent(persister& from, const cell* to, sent_by means,
                                const idempotent_event& event) {
  if (event.idempotency_key.empty() || event.failure || !from.in_turn()) return;
  idempotent_turn* const turn = from.outbox().keyed_turn;
  if (!turn || turn->key_ != event.idempotency_key) return;
  const receiver_ptr group = from.own_group();
  const bool is_itself = !to || (to->parent() == group->address.get() && to->id() == from.key());
  const receiver_ptr target = is_itself ? group : durable_registry::of(to->home()).receiver_at(*to);
  const auto may_return = [&group](const receiver& x) {
    return &x == group.get() || x.what == receiver::kind::queue || x.what == receiver::kind::topic;
  };
  if (!target || !may_return(*target)) return;
  const bool is_for_other_key = !is_itself && group->what == receiver::kind::keyed &&
                                !event.key.empty() && event.key != from.key();
  if (is_for_other_key) return;
  deferral& sent = turn->sent_.emplace_back(deferral_for(
      event, canonical_fingerprint(name_of_event(event.type), event.fields, event.own.shape)));
  sent.receiver = target->backlog->id;
  sent.is_on_broker = target->build_broker_inbox != nullptr;
  sent.means = means;
}

void idempotent_turn::remember_reply(std::span<const std::byte> bytes, bool is_encoded) {
  if (is_encoded && bytes.size() <= max_kept_reply_bytes)
    return write_new({}, std::string{as_text(bytes)});
  write_new(errc::unanswered, "the request was executed, but its reply was too large to be kept");
}

/// A queue retries a failed delivery, and a caller retries a transient error.
void idempotent_turn::remember_error(const error& why) {
  constexpr std::size_t max_error_bytes = 4'096;
  const call_mark* const mark = persister_.mark();
  if (why.code() == errc::later || (mark && mark->delivery) ||
      (!is_final(why.code()) && !persister_.has_written()))
    return store_deferrals();
  if (!why.why()) return write_new(why.code(), {});
  write_new(why.code(), clipped(why.why()->what, max_error_bytes), why.why()->kind);
}

/// An event uses up an entry only if it can belong to no other. Otherwise it might displace a
/// deferred event, so the entries stay until the row expires. A failed delivery comes again.
void idempotent_turn::use_up_deferral(bool has_succeeded) {
  if (!stored_ || !is_listed_ || (!has_succeeded && is_asked_)) return;
  std::vector<deferral>& all = stored_->deferrals;
  const auto matches = [this](const deferral& sent) { return has_returned(sent); };
  const auto is_ambiguous = [&](const deferral& sent) {
    return sent.shape != as_deferral_.shape && matches(sent);
  };
  const auto own = std::ranges::find_if(all, matches);
  if (own == all.end() || std::ranges::any_of(all, is_ambiguous)) return;
  if (own->further-- == 0) all.erase(own);
  has_used_deferral_ = true;
}

/// Whether an equal request has deferred this event and left no reply. Its retry gets this one's.
bool idempotent_turn::completes_request() const {
  return stored_ && stored_->reply_expiry == no_reply && !is_periodic() &&
         is_request_of(*stored_, {fingerprint_, canonical_, event_schema_.shape});
}

/// The row keeps the first request's reply, if there is one.
void idempotent_turn::store_deferrals() {
  // A reminder needs no entry, but without a row it would be taken for the key's first request.
  const bool may_be_reminded = !is_deferred_ && persister_.outbox().has_set_reminder;
  if (!has_used_deferral_ && sent_.empty() && !may_be_reminded) return;
  if (!stored_) stored_.emplace().reply_expiry = no_reply;
  if (!is_deferred_) {
    // The request may come again in the same way as an equal deferral, and is owed its own run.
    const auto is_like_retry = [this](const deferral& sent) { return has_returned(sent); };
    if (const auto equal = std::ranges::find_if(sent_, is_like_retry);
        equal != sent_.end() && !std::exchange(is_listed_, true))
      ++equal->further;
    prepare_for_request(*stored_, canonical_);
    stored_->reply_expiry = no_reply;
    stored_->fingerprint = fingerprint_;
    stored_->canonical = canonical_;
    stored_->event_shape = event_schema_.shape;
    stored_->event_names = event_schema_.names;
    stored_->is_from_itself = is_from_itself();
  }
  // A deferral is kept for a whole lifetime. Adding two moves the row at most once in that time.
  const bool is_prolonged = (!sent_.empty() || may_be_reminded) && stored_expiry_ < expiry_after(1);
  if (is_prolonged && stored_->reply_expiry == 0) stored_->reply_expiry = stored_expiry_;
  write(*stored_, is_prolonged ? expiry_after(2) : stored_expiry_);
}

void idempotent_turn::write_new(errc code, std::string reply, std::uint8_t kind) {
  if (!is_deferred_) use_up_deferral(true);  // the entry for a retry, if a `commit` has added it
  if (stored_) prepare_for_request(*stored_, canonical_);
  if (canonical_ == fingerprint_) canonical_.clear();
  idempotency_record record{std::move(fingerprint_), static_cast<std::uint8_t>(code),
                            std::move(reply),        kind,
                            std::move(canonical_),   event_schema_.shape,
                            event_schema_.names,     reply_schema_.shape,
                            reply_schema_.names,     is_from_itself()};
  const std::int64_t expiry = expiry_after(1);
  if (is_deferred_) record.is_from_itself = stored_->is_from_itself;
  if (stored_) record.deferrals = std::move(stored_->deferrals);
  if (stored_expiry_ > expiry) record.reply_expiry = expiry;
  write(record, std::max(expiry, stored_expiry_));
}

std::int64_t idempotent_turn::expiry_after(std::int64_t lifetimes) const {
  const receiver_ptr group = persister_.own_group();
  return persister_.wall_now() + clock_lag_ms(group->address->home()) +
         lifetimes * group->idempotency_ttl.count();
}

void idempotent_turn::write(idempotency_record& record, std::int64_t expiry) {
  for (const deferral& sent : std::exchange(sent_, {})) add_deferral(record, sent);
  has_used_deferral_ = false;
  persister_.will_add_rows();
  // A scan is limited in bytes, so an earlier row with a large reply would hide this one.
  if (const std::int64_t earlier = std::exchange(stored_expiry_, expiry);
      earlier != 0 && earlier != expiry)
    persister_.add_row({key_at_time(prefix_, earlier), {}});
  persister_.add_row({key_at_time(prefix_, expiry), row_value(record)});
  persister_.add_row(
      {key_at_time(std::string{expiry_root}, expiry) + prefix_.substr(1), row_value(done{})});
}

// ---- expiry -------------------------------------------------------------------------------------

store::look expired_keys_question(std::int64_t now) {
  constexpr std::uint32_t keys_per_scan = 1'000;
  const std::string root{expiry_root};
  return {{}, keys_per_scan, root, key_at_time(root, now), true};
}

std::vector<store::change> expired_keys_deletions(const store::record& found) {
  constexpr std::size_t rows_per_change = 50;  // fits into one etcd transaction
  constexpr std::size_t path_at = expiry_root.size() + time_digits;
  std::vector<store::change> all;
  for (const store::piece& row : found.rows) {
    // No record has this key, so the change only deletes its rows.
    if (all.empty() || all.back().pieces.size() >= rows_per_change)
      all.push_back({'x' + std::to_string(all.size()), 0, {}});
    if (row.key.size() > path_at)
      all.back().pieces.push_back({key_at_time(key_root.front() + row.key.substr(path_at),
                                               time_in_key(row.key, expiry_root)),
                                   {}});
    all.back().pieces.push_back({row.key, {}});
  }
  return all;
}

}  // namespace coppice::detail
