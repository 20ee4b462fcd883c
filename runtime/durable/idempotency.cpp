// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/idempotency.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/fingerprint_private.hpp>
#include <coppice/runtime/durable/key_lookahead_private.hpp>
#include <coppice/runtime/durable/key_sweeper_private.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/durable/reply_table_private.hpp>
#include <coppice/runtime/durable/stored_cause_private.hpp>
#include <coppice/runtime/durable/type_spelling_private.hpp>
#include <coppice/runtime/durable/value_json_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <cstdlib>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::size_t max_idempotency_key_bytes = 256,
                      max_kept_reply_bytes = std::size_t{512} << 10;
/// Of a request or a reply in an error.
constexpr std::size_t max_shown_bytes = 512;

std::string_view as_text(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

/// Whether a repeat would get the same error, unless the state has changed.
bool is_final(errc code) {
  return code == errc::failed || code == errc::invalid || code == errc::not_found ||
         code == errc::denied;
}

std::uint64_t content_hash(std::span<const std::uint64_t> canonical) {
  std::string content;
  for (const std::uint64_t hash : canonical) append_hex(content, hash, 16);
  return route_hash(content);
}

const std::vector<std::uint64_t>& canonical_of(const idempotency_record& row) {
  return row.canonical.empty() ? row.fingerprint : row.canonical;
}

/// No escaped key contains "%-", so a client cannot choose a derived key.
std::string name_of_key(const std::string& key, bool is_derived) {
  return key_segment(key) += is_derived ? "%-d/" : "/";
}

std::uint64_t nonzero_hash(std::string_view text) { return route_hash(text) | 1; }

/// The tag for the delivery with this number if the row lists its event; otherwise none.
deferral_tag listed_tag(const idempotency_record& row, const schema& own, std::uint64_t content,
                        std::uint64_t number) {
  for (const listed_deferral& sent : row.deferrals) {
    const bool is_comparable = sent.shape == route_hash(own.shape + own.names);
    if (!is_comparable || sent.content == content)
      return {1, is_comparable && sent.further == 0 ? content : content + number};
  }
  return {};
}

/// False if the row's event was renamed or removed, or if its spelling cannot be translated.
bool has_known_event(persister& of, const idempotency_record& row) {
  auto types = durable_registry::of(of.here().home()).all_types();
  return std::ranges::any_of(types[std::string{of.group_id()}].events, [&](const schema_use& use) {
    return use.role == data_role::request &&
           is_hash_of_event_name(row.fingerprint.front(), use.request);
  });
}

}  // namespace

// ---- before the handler -------------------------------------------------------------------------

idempotent_event::idempotent_event(const event_type& of_type, const schema& of_schema,
                                   std::string key, const request_key* other, erased_value event)
    : type(of_type),
      own(of_schema),
      beside(key.empty() ? other : nullptr),
      idempotency_key(std::move(key)) {
  if (beside) idempotency_key = beside->text;
  if (idempotency_key.empty()) return;
  writer to{fields};
  event.encode(to);
  if (!beside) failure = to.failure();
  else if (!to.ok()) fields.clear();
}

idempotent_event::~idempotent_event() = default;

idempotent_turn::idempotent_turn(persister& of, const idempotent_event& event, const schema& reply,
                                 key_reader key_of)
    : persister_(of),
      key_of_(key_of),
      event_schema_(event.own),
      reply_schema_(reply),
      request_(name_of_event(event.type)),
      key_(event.idempotency_key),
      is_derived_(event.beside && event.beside->is_derived),
      ttl_(event.beside ? event.beside->ttl : 0) {
  // An unset variable in a client must not turn deduplication off.
  if (event.beside && !is_derived_ && (key_.empty() || key_.size() > max_idempotency_key_bytes)) {
    refuse(invalid_request("the header Idempotency-Key must have 1 to 256 bytes"));
    return;
  }
  if (key_.empty()) return;
  if (is_derived_ && event.fields.size() <= max_shown_bytes) short_request_ = as_text(event.fields);
  keyed_request& handled = persister_.keyed() = {nonzero_hash(key_), persister_.wall_now()};
  if (const stored_message* const message = persister_.stored_in_turn();
      message && message->period > 0) {  // no period is a repeat, or leaves a reply
    handled.id = message->nonce;
    return;
  }
  if (event.failure) {
    refuse({errc::invalid,
            std::string{"a request with an idempotency key cannot be encoded: "} + event.failure});
    return;
  }
  if (!is_derived_ && key_.size() > max_idempotency_key_bytes) {
    refuse(invalid_request("an idempotency key must have at most 256 bytes; this one has " +
                           std::to_string(key_.size())));
    return;
  }
  fingerprint_ = encoded_fingerprint(name_of_event(event.type), event.fields);
  canonical_ = event.fields.empty() ? fingerprint_
                                    : canonical_fingerprint(name_of_event(event.type), event.fields,
                                                            event.own.shape);
  if (const deferral_tag tag = received_deferral(); tag.sender == nonzero_hash(persister_.record()))
    tag_ = tag;
  if (!tag_ || tag_.equals_request) handled.content = content_hash(canonical_);
  handled.is_own_request = is_own_request();
  request_name_ = name_of_key(key_, is_derived_);
  look_up(request_name_);
}

idempotent_turn::~idempotent_turn() { persister_.keyed() = {}; }

void idempotent_turn::look_ahead(key_lookahead& ahead) {
  cell& here = persister_.here();
  if (!ahead.has_room(here)) return;
  std::vector<std::string> names;
  std::uint32_t messages = 0;
  for (const node* x = here.peek_mailbox(); x && messages < key_lookahead::max_lookups;
       x = x->next) {
    if (x->type->kind != node_kind::arrival) ++messages;
    std::string key = key_of_(*x);
    const request_key* const beside =
        key.empty() && has_caller(*x) ? static_cast<const request*>(x)->key.get() : nullptr;
    if (beside) key = beside->text;
    if (!key.empty() && key != key_ && key.size() <= max_idempotency_key_bytes)
      names.push_back(name_of_key(key, beside && beside->is_derived));
  }
  ahead.retain([&](const std::string& name) { return std::ranges::contains(names, name); });
  const reply_table& table = persister_.stored_replies();
  const reply_table::moment now = moment_of(persister_);
  // A reply that is not in its row yet may be there when the lookup is used.
  for (const std::string& name : names)
    if (store::look rows = table.single_rows_of(name, now);
        ahead.has_room(here) && !table.is_recent(name) &&
        persister_.uncommitted_rows({rows.from, rows.to}).empty())
      ahead.start(here, persister_.store_address(), name, std::move(rows));
}

bool idempotent_turn::lacks_single_row() {
  key_lookahead* const ahead = name_ == request_name_ ? persister_.lookahead() : nullptr;
  const auto known = ahead ? ahead->take(name_) : key_lookahead::verdict::unknown;
  if (known == key_lookahead::verdict::not_requested) look_ahead(*ahead);
  return known == key_lookahead::verdict::absent || !persister_.stored_replies().has_single_rows();
}

void idempotent_turn::look_up(std::string name) {
  name_ = std::move(name);
  plan_reads();
}

/// A reply only ever moves from the record to an uncommitted row, and from there to the store. So
/// it is found although commits continue during the reads.
void idempotent_turn::plan_reads() {
  reply_table& table = persister_.stored_replies();
  const reply_table::moment now = moment_of(persister_);
  std::optional<store::look> survey = table.survey(now);
  is_surveying_ = survey.has_value();
  if (survey) return reads_.push_back(std::move(*survey));
  const bool may_have_single_row = !lacks_single_row();
  if (context_of(persister_.here()).rules.see_uncommitted_keys || persister_.is_committed())
    found_ = table.recent(name_, now);
  if (choose_reply()) return;
  reads_ = table.blocks_with(name_, now);
  if (may_have_single_row) reads_.push_back(table.single_rows_of(name_, now));
  if (reads_.empty()) return take_reply(nullptr);
  for (const store::look& rows : reads_)
    for (const store::piece* const row : persister_.uncommitted_rows({rows.from, rows.to}))
      collect(*row);
}

task<> idempotent_turn::read_rows() {
  while (must_read()) {
    auto asked = detail_asked::make(persister_.here(), detail_ref::get(persister_.store_address()),
                                    std::move(reads_.back()), longest_wait.count());
    reads_.pop_back();
    const auto found = co_await asked;
    take(found.value().rows);
  }
}

void idempotent_turn::take(std::span<const store::piece> rows) {
  if (is_surveying_) {
    persister_.on_survey(rows);
    return plan_reads();
  }
  for (const store::piece& row : rows) collect(row);
  if (reads_.empty() && !choose_reply()) take_reply(nullptr);
}

/// A damaged block counts as a damaged reply, because the key may be in it.
void idempotent_turn::collect(const store::piece& row) {
  if (!persister_.stored_replies().collect(row, name_, moment_of(persister_), found_))
    found_.push_back({name_});
}

/// False: none of the replies that were found answers the request.
bool idempotent_turn::choose_reply() {
  std::vector<reply_entry> all = std::exchange(found_, {});
  std::erase_if(all, [this](const reply_entry& x) { return is_of_other_use(x); });
  if (all.empty()) return false;
  std::ranges::stable_sort(all, {}, &reply_entry::expiry);
  take_reply(&all.back());
  return true;
}

/// A request that uses the key again after its expiry gives its asks and timers the same ids.
bool idempotent_turn::is_of_other_use(const reply_entry& reply) const {
  idempotency_record stored;
  return name_ != request_name_ && read_value(reply.value, stored) &&
         !is_same_use(stored.requested_at);
}

void idempotent_turn::take_reply(const reply_entry* reply) {
  if (reply && !read_value(reply->value, stored_.emplace()))
    return refuse({errc::invalid, "the stored reply for the idempotency key '" + clipped(key_, 64) +
                                      "' is damaged"});
  if (name_ == request_name_) return take_request_row(reply ? reply->expiry : 0);
  if (!stored_) unanswered_.push_back({name_});
}

void idempotent_turn::take_request_row(std::int64_t expiry) {
  const call_mark* const mark = persister_.mark();
  const std::uint64_t delivery = mark ? first_number_of(*mark) : 0;
  if (stored_ && !stored_->deferrals.empty() && !tag_ && mark && mark->delivery)
    tag_ = listed_tag(*stored_, event_schema_, content_hash(canonical_), delivery);
  if (stored_ && stored_->reply_expiry != 0 && stored_->reply_expiry <= persister_.wall_now())
    stored_.reset();
  const bool answers_request = tag_.equals_request && (is_same_use(persister_.wall_now()) ||
                                                       !may_expire(persister_.here().home()));
  if (!stored_ && (!tag_ || answers_request)) unanswered_.push_back({request_name_, expiry});
  if (tag_) return look_up_deferred();
  const stored_message* const message = persister_.stored_in_turn();
  const bool is_reminder = message && !message->reminder.empty();
  keyed_request& handled = persister_.keyed();
  if (is_reminder) handled.id = message->nonce;
  else if (is_own_request()) handled.id = delivery;
  if (!stored_) return;
  const bool is_own = is_reminder || (is_own_request() && !stored_->is_from_itself);
  if (!is_own || !context_of(persister_.here()).rules.separate_deferred_events)
    return check_content();
  stored_.reset();
  handled = {handled.key, handled.requested_at, handled.id};
}

/// A deferred event has a row of its own, because it can arrive twice: from a broker, or through
/// two subscriptions. A reminder has its nonce instead.
void idempotent_turn::look_up_deferred() {
  stored_.reset();
  persister_.keyed().id = tag_.id;
  persister_.keyed().requested_at = tag_.requested_at;
  const stored_message* const message = persister_.stored_in_turn();
  if (message && !message->reminder.empty()) return;
  // No escaped key contains "%-".
  look_up(request_name_.substr(0, request_name_.size() - 1) + "%-" + hex_of(tag_.id) + '/');
}

/// Whether a request with this key at `time` is a repeat of the one that has deferred the event.
bool idempotent_turn::is_same_use(std::int64_t time) const {
  return std::abs(time - tag_.requested_at) < persister_.own_group()->idempotency_ttl.count();
}

/// Whether the actor has delivered the request to itself.
bool idempotent_turn::is_own_request() const {
  if (tag_) return tag_.is_own_request;
  const stored_message* const message = persister_.stored_in_turn();
  return message && message->reminder.empty() && message->from == persister_.record().substr(2);
}

void idempotent_turn::check_content() {
  const idempotency_record& first = *stored_;
  if (first.fingerprint.empty()) return;
  if (is_hash_of_event_name(first.fingerprint.front(), request_)) {
    const std::string conflict =
        first.event_shape.empty()
            ? std::string{}
            : schema_conflict({first.event_shape, first.event_names}, event_schema_);
    if (!conflict.empty())
      return refuse({errc::unanswered,
                     "a request with the idempotency key '" + clipped(key_, 64) +
                         "' was executed, but this build cannot compare its fields: " + conflict});
    if (have_equal_fields({fingerprint_, canonical_, event_schema_.shape},
                          {first.fingerprint.size() > 1 ? first.fingerprint : canonical_of(first),
                           canonical_of(first), first.event_shape}))
      return;
  } else if (event_schema_.event.empty() && !has_known_event(persister_, first)) {
    // The stored reply could be another event's, and `invalid` would advise a second execution.
    return refuse({errc::unanswered,
                   "a request with the idempotency key '" + clipped(key_, 64) +
                       "' was executed, but this build has no event with its stored name; check "
                       "whether it was this request before you use a new key"});
  }
  if (is_derived_) return refuse(changed_repeat());
  refuse(error{errc::invalid,
               cause_of_kind(cause_kind::reused_key, "the idempotency key '" + clipped(key_, 64) +
                                                         std::string{reused_key_text})});
}

error idempotent_turn::changed_repeat() const {
  const idempotency_record& first = *stored_;
  const auto shown = [](std::string_view value, stored_schema as, const schema& own) {
    return value.empty() || value.size() > max_shown_bytes ? "(too long to show)"
                                                           : as_json(value, as, own);
  };
  const std::string reply =
      first.code != 0 ? "the error '" + clipped(first.reply, 256) + '\''
                      : shown(first.reply, {first.reply_shape, first.reply_names}, reply_schema_);
  return error{
      errc::invalid,
      cause_of_kind(
          cause_kind::changed_repeat,
          "the caller's handler runs again, and its request '" + std::string{request_} +
              "' differs from the one that is already applied. Applied: " +
              shown(first.request, {first.event_shape, first.event_names}, event_schema_) +
              ", with the reply " + reply +
              ". Not applied: " + shown(short_request_, event_schema_.as_stored(), event_schema_) +
              ". Take times and random values from the handler's message, or commit them first")};
}

void idempotent_turn::refuse(const error& why) {
  stored_ = {{}, static_cast<std::uint8_t>(why.code()), why.why()->what, why.why()->kind};
}

result<void> idempotent_turn::stored_outcome() const {
  if (stored_->code != 0)
    return error{static_cast<errc>(stored_->code), stored_cause(stored_->kind, stored_->reply)};
  if (stored_->reply_shape.empty()) return {};
  const std::string conflict =
      schema_conflict({stored_->reply_shape, stored_->reply_names}, reply_schema_);
  if (conflict.empty()) return {};
  return unreadable_reply(conflict);
}

error idempotent_turn::unreadable_reply(const std::string& why) {
  return {errc::unanswered,
          "the request was executed, but this build cannot read its reply: " + why};
}

result<void> idempotent_turn::may_still_run() const {
  const cell& here = persister_.here();
  running_message message = here.current_message();
  const bool is_asked = has_caller(*message.envelope);
  // The deadline of a delivery is only that for its start.
  if (const auto* const asked = is_asked ? static_cast<const request*>(message.envelope) : nullptr;
      asked && !attempt_of(*asked) && asked->until < here.now())
    return error{errc::timeout, "the request has expired while it waited for the store",
                 here.path()};
  // A one-way message was screened on arrival, where it could wait.
  if (!here.home().is_screening || (!is_asked && !persister_.stored_in_turn())) return {};
  std::optional<error> why = here.home().screen->refusal_of(here, message);
  if (!why) return {};
  return error_access::of(*why) == execution::declined ? *why : error_access::refusal(*why);
}

// ---- in and after the handler -------------------------------------------------------------------

/// An ask or a timer may leave although its turn is never committed, so the next run must give it
/// the same id.
deferral_scope tag_deferred_event(persister& from, const idempotent_event& event,
                                  std::optional<std::int64_t> delay) {
  tracer& traces = *from.here().home().traces;
  const keyed_request& handled = from.keyed();
  if (event.idempotency_key.empty() || event.failure ||
      handled.key != nonzero_hash(event.idempotency_key) ||
      !context_of(from.here()).rules.separate_deferred_events)
    return {traces, {}};
  const std::uint64_t content =
      content_hash(canonical_fingerprint(name_of_event(event.type), event.fields, event.own.shape));
  const std::uint64_t id =
      delay ? route_hash(hex_of(handled.id) + hex_of(content) + std::to_string(*delay))
            : from.unique_number();
  return {traces,
          {.sender = nonzero_hash(from.record()),
           .id = id,
           .requested_at = handled.requested_at,
           .equals_request = content == handled.content,
           .is_own_request = handled.is_own_request}};
}

bool idempotent_turn::is_new() const noexcept { return !stored_; }

std::span<const std::byte> idempotent_turn::stored_bytes() const noexcept {
  return std::as_bytes(std::span{stored_->reply});
}

void idempotent_turn::before_handler() {
  if (!key_.empty())
    persister_.derive_keys_from((is_derived_ ? 'd' : 'k') + hex_of(persister_.keyed().id) + key_,
                                ttl_);
}

/// Under a derived key, a turn without an effect may as well run again.
bool idempotent_turn::needs_row() const noexcept {
  return !unanswered_.empty() &&
         (!is_derived_ || persister_.has_written() || persister_.has_sent());
}

void idempotent_turn::remember_unstorable(const char* why) {
  if (needs_row())
    write(errc::unanswered,
          std::string{"the request was executed, but its reply could not be kept: "} + why);
}

void idempotent_turn::remember_reply(erased_value reply) {
  if (!needs_row()) return;
  std::vector<std::byte> bytes;
  writer to{bytes};
  reply.encode(to);
  if (const char* const failure = to.failure()) return remember_unstorable(failure);
  if (bytes.size() <= max_kept_reply_bytes || largest_form_size(bytes) <= max_kept_reply_bytes)
    return write({}, std::string{as_text(bytes)});
  write(errc::unanswered, "the request was executed, but its reply was too large to be kept");
}

/// A queue retries a failed delivery, and a caller retries a transient error.
void idempotent_turn::remember_error(const error& why) {
  constexpr std::size_t max_error_bytes = 4'096;
  const call_mark* const mark = persister_.mark();
  persister_.undo_turn();
  // Only `key_of_delivery` gives a derived key that is not a hash.
  const bool is_delivery = (mark && mark->delivery) || (is_derived_ && key_.contains('@'));
  // Under a derived key, no caller could choose a new key to get past a transient error.
  const bool is_kept = is_final(why.code()) || (!is_derived_ && persister_.has_written());
  if (!needs_row() || why.code() == errc::later || is_delivery || !is_kept) return;
  if (!why.why()) return write(why.code(), {});
  write(why.code(), clipped(why.why()->what, max_error_bytes), why.why()->kind);
}

void idempotent_turn::write(errc code, std::string reply, std::uint8_t kind) {
  // Release 0.3 would compare the hashes with those of another version.
  if (event_schema_.with_all_versions) fingerprint_.resize(1);
  if (canonical_ == fingerprint_) canonical_.clear();
  idempotency_record record{std::move(fingerprint_), static_cast<std::uint8_t>(code),
                            std::move(reply),        kind,
                            std::move(canonical_),   event_schema_.shape,
                            event_schema_.names,     reply_schema_.shape,
                            reply_schema_.names,     is_own_request()};
  record.requested_at = tag_.requested_at;
  record.request = std::move(short_request_);
  const std::string value = row_value(record);
  core& home = persister_.here().home();
  const std::int64_t now = persister_.wall_now();
  const std::int64_t ttl = persister_.own_group()->idempotency_ttl.count();
  const std::int64_t usual_expiry =
      now + clock_lag_ms(home) + (ttl_ == 0 ? ttl : std::min(ttl, ttl_));
  expect_key_expiry(home, now, usual_expiry);
  persister_.will_add_rows();
  persister_.on_reply_stored();
  if (is_catalogued_) {
    persister_.will_store(persister_.group_id(), {data_role::request, &event_schema_, request_});
    persister_.will_store(persister_.group_id(), {data_role::reply, &reply_schema_, request_});
  }
  for (missing_row& row : unanswered_)
    persister_.stored_replies().add_to_turn(
        {std::move(row.name), row.expiry != 0 ? row.expiry : usual_expiry, value});
}

}  // namespace coppice::detail
