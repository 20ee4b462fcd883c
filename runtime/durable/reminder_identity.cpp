// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/reminder_identity_private.hpp>

#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/durable/fingerprint_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

constexpr std::size_t reminder_hash_digits = 8;

std::string short_hash(std::string_view text) {
  std::string hash;
  append_hex(hash, route_hash(text), reminder_hash_digits);
  return hash;
}

std::string schedule_text(const stored_message& x) {
  const std::string_view calendar = calendar_suffix_in(x);
  return calendar.empty() ? std::to_string(x.period) : std::string{calendar};
}

std::string schema_hash(const stored_message& x) { return short_hash(x.shape + x.names); }
std::string kind_hash(const stored_message& x) {
  return short_hash(x.event + '/' + schedule_text(x));
}

/// Element n is a hash of the first n fields, whatever the order within their sets and maps.
std::vector<std::string> value_hashes(const stored_message& x) {
  std::vector<std::string> all;
  std::string so_far;
  for (const std::uint64_t field :
       canonical_fingerprint(x.event, std::as_bytes(std::span{x.fields}), x.shape)) {
    append_hex(so_far, field, 16);
    all.push_back(short_hash(so_far));
  }
  return all;
}

/// Whether `x` has this fingerprint without some of its last fields.
bool has_appended_fields(const stored_message& x, std::uint64_t fingerprint) {
  reader from = bounded_reader(x.fields);
  std::size_t count = 0;
  if (!from.array(count)) return false;
  const std::span<const std::byte> fields = from.rest();
  stored_message shorter = x;
  for (std::size_t kept = 0; kept < count; ++kept, from.skip()) {
    std::vector<std::byte> bytes;
    writer to{bytes};
    to.array(kept);
    to.raw(fields.first(fields.size() - from.left()));
    shorter.fields.assign(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    if (reminder_fingerprint(shorter) == fingerprint) return true;
  }
  return false;
}

}  // namespace

std::uint64_t reminder_fingerprint(const stored_message& x) {
  return route_hash(x.event + '/' + schedule_text(x) + '/' + x.fields);
}

std::string reminder_hashes(const stored_message& x) {
  return schema_hash(x) + kind_hash(x) + value_hashes(x).back() +
         (has_versions(x.shape) ? "v" : "");
}

bool is_same_reminder(const outbox_ledger::reminder& stored, const stored_message& x) {
  if (stored.fingerprint == reminder_fingerprint(x)) return true;
  const std::string& hashes = stored.schema;
  if (hashes.size() < 3 * reminder_hash_digits)
    return has_versions(x.shape) || has_appended_fields(x, stored.fingerprint);
  const auto part = [&hashes](std::size_t n) {
    return hashes.substr(n * reminder_hash_digits, reminder_hash_digits);
  };
  if (part(1) != kind_hash(x)) return false;
  // Values of two schemas cannot always be compared. A periodic reminder then keeps its schedule,
  // but a one-time reminder might fire early with another's time. A migration declares that they
  // mean the same.
  const bool is_migrated = has_versions(x.shape) || hashes.ends_with('v');
  if ((x.period > 0 || is_migrated) && part(0) != schema_hash(x)) return true;
  return std::ranges::count(value_hashes(x), part(2)) > 0;
}

}  // namespace coppice::detail
