// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/idempotency.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// A key's row is `i/<group>/<actor>/<key>/<expiry>`, so a key that is used again after its expiry
/// has another row. `x/<expiry>/<group>/<actor>/<key>/` lists the rows in the order of expiry.
constexpr std::string_view key_root = "i/", expiry_root = "x/";
constexpr std::size_t max_idempotency_key_bytes = 256,
                      max_kept_reply_bytes = std::size_t{512} << 10;

std::string_view as_text(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

/// Whether a repeat would get the same error, unless the state has changed.
bool is_final(errc code) {
  return code == errc::failed || code == errc::invalid || code == errc::not_found ||
         code == errc::denied;
}

}  // namespace

void idempotent_turn::begin(const event_type& event, std::span<const std::byte> fields,
                            const char* failure) {
  // Each period of a reminder is a new request.
  if (const stored_message* const stored = persister_.stored_in_turn();
      stored && stored->period > 0)
    return key_.clear();
  if (failure)
    return refuse({errc::invalid,
                   std::string{"a request with an idempotency key cannot be encoded: "} + failure});
  if (key_.size() > max_idempotency_key_bytes)
    return refuse(invalid_request("an idempotency key must have at most 256 bytes; this one has " +
                                  std::to_string(key_.size())));
  fingerprint_.push_back(route_hash(event.wire ? event.wire_name : event.type_name));
  reader from{fields, 0};
  std::size_t count = 0;
  for (from.array(count); count > 0; --count) {
    const std::span<const std::byte> rest = from.rest();
    from.skip();
    fingerprint_.push_back(route_hash(as_text(rest.first(rest.size() - from.left()))));
  }
  prefix_ = std::string{key_root} + persister_.record().substr(2) + '/' + key_segment(key_) + '/';
  from_ = key_at_time(prefix_, persister_.wall_now() + 1);
  to_ = end_of_prefix(prefix_);
  if (const store::piece* const row = persister_.uncommitted_row(from_, to_)) take_row(*row);
}

std::optional<store::look> idempotent_turn::question() const {
  if (key_.empty() || stored_) return std::nullopt;
  return store::look{{}, 1, from_, to_};
}

void idempotent_turn::take(const store::record& found) {
  if (!found.rows.empty()) take_row(found.rows.front());
}

void idempotent_turn::take_row(const store::piece& row) {
  if (!read_value(row.value, stored_.emplace()))
    return refuse({errc::invalid, "the stored reply for the idempotency key '" + clipped(key_, 64) +
                                      "' is damaged"});
  const std::vector<std::uint64_t>& first = stored_->fingerprint;
  const auto [mine, theirs] =
      std::mismatch(fingerprint_.begin(), fingerprint_.end(), first.begin(), first.end());
  if (mine != fingerprint_.end() && theirs != first.end())
    refuse(invalid_request(
        "the idempotency key '" + clipped(key_, 64) +
        "' was used for a request with other content; use a new key for each request"));
}

void idempotent_turn::refuse(const error& why) {
  stored_ = {{}, static_cast<std::uint8_t>(why.code()), why.why()->what, why.why()->kind};
}

error idempotent_turn::stored_error() const {
  return error{static_cast<errc>(stored_->code), cause_of_kind(stored_->kind, stored_->reply)};
}

void idempotent_turn::remember_reply(std::span<const std::byte> bytes, bool is_encoded) {
  if (is_encoded && bytes.size() <= max_kept_reply_bytes)
    return write({}, std::string{as_text(bytes)});
  write(errc::unanswered, "the request was executed, but its reply was too large to be kept");
}

/// A queue retries a failed delivery, and a caller retries a transient error.
void idempotent_turn::remember_error(const error& why) {
  constexpr std::size_t max_error_bytes = 4'096;
  const call_mark* const mark = persister_.mark();
  if (why.code() == errc::later || (mark && mark->delivery)) return;
  if (!is_final(why.code()) && !persister_.has_written()) return;
  if (!why.why()) return write(why.code(), {});
  write(why.code(), clipped(why.why()->what, max_error_bytes), why.why()->kind);
}

void idempotent_turn::write(errc code, std::string reply, std::uint8_t kind) {
  const std::int64_t expiry =
      persister_.wall_now() + persister_.own_group()->idempotency_ttl.count();
  persister_.will_add_rows();
  persister_.add_row(
      {key_at_time(prefix_, expiry),
       row_value(idempotency_record{std::move(fingerprint_), static_cast<std::uint8_t>(code),
                                    std::move(reply), kind})});
  persister_.add_row(
      {key_at_time(std::string{expiry_root}, expiry) + prefix_.substr(1), row_value(done{})});
}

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
