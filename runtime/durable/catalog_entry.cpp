// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/catalog_entry.hpp>

#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

bool is_under_idempotency_key(data_role role) noexcept {
  return role == data_role::request || role == data_role::reply;
}

std::uint64_t entry_identity(std::string_view id, data_role role, std::uint64_t event,
                             std::uint64_t fields) noexcept {
  constexpr std::uint64_t odd = 0x9e3779b97f4a7c15;
  return ((route_hash(id) * odd + event) * odd + fields) * odd + static_cast<unsigned>(role);
}

/// The positions of several fields are the digits of one number.
std::int32_t key_position_in(const schema& of) {
  if (!of.key_in) return 0;
  const schema_node newest = forms_of(parse_shape(of.shape)).rbegin()->second;
  constexpr std::int64_t base = 257;
  std::int64_t digits = 0;
  for (const std::string_view key : of.key_fields) {
    const auto found = std::ranges::find_if(
        newest.parts, [&](const schema_node& x) { return of.fields[x.first_name - 1] == key; });
    if (key.empty() || found == newest.parts.end()) return -1;
    digits = (digits * base + (found - newest.parts.begin()) + 1) % INT32_MAX;
  }
  return digits == 0 ? -1 : static_cast<std::int32_t>(digits);
}

}  // namespace

std::string request_name(std::uint64_t hash) { return hex_of(hash); }

std::string catalog_prefix(std::string_view id) {
  return std::string{store::catalog_root} + key_segment(id) + '/';
}

store::change catalog_change(std::vector<store::piece> rows) {
  return {"k", 0, {}, false, std::move(rows)};  // no record has this key
}

std::uint64_t catalog_entry::identity() const {
  return entry_identity(
      id, role, is_under_idempotency_key(role) ? hex_in<std::uint64_t>(event) : route_hash(event),
      as_stored().hash());
}

store::piece catalog_entry::as_row() const {
  return {catalog_prefix(id) + hex_of(identity()), row_value(*this)};
}

catalog_entry schema_use::entry_for(std::string_view id) const {
  catalog_entry entry{std::string{id}, role, {}, of->shape, of->names};
  if (rows_of) entry.key_position = static_cast<unsigned char>(*rows_of);
  if (is_under_idempotency_key(role)) {
    entry.event = request_name(route_hash(request));
  } else if (role != data_role::state) {
    entry.event = of->event;
    entry.key_position = key_position_in(*of);
    for (const std::string_view key : of->key_fields)
      entry.key_field.append(entry.key_field.empty() ? "" : ", ") += key;
  }
  return entry;
}

std::uint64_t schema_use::identity(std::string_view id) const noexcept {
  const bool has_event = role != data_role::state && !is_under_idempotency_key(role);
  return entry_identity(id, role, route_hash(has_event ? of->event : request), of->hash);
}

registered_entries::~registered_entries() {
  for (const std::atomic<const link*>& bucket : buckets_)
    for (const link* x = bucket; x;) delete std::exchange(x, x->next);
}

bool registered_entries::contains(std::uint64_t identity, std::size_t shard) const noexcept {
  const link* x = buckets_[identity % buckets_.size()];
  while (x && (x->identity != identity || x->shard != shard)) x = x->next;
  return x != nullptr;
}

bool registered_entries::is_on_any_shard(std::uint64_t identity) const noexcept {
  const link* x = buckets_[identity % buckets_.size()];
  while (x && x->identity != identity) x = x->next;
  return x != nullptr;
}

void registered_entries::on_committed(const store::piece& row, std::size_t shard) {
  if (!row.key.starts_with(store::catalog_root)) return;
  const auto identity = hex_in<std::uint64_t>(row.key.substr(row.key.rfind('/') + 1));
  if (contains(identity, shard)) return;
  std::atomic<const link*>& bucket = buckets_[identity % buckets_.size()];
  auto* const added = new link{identity, shard, bucket};
  while (!bucket.compare_exchange_weak(added->next, added)) continue;
}

}  // namespace coppice::detail
