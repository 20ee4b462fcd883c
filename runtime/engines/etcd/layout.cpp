// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/layout_private.hpp>

#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>

#include <algorithm>
#include <random>
#include <span>

namespace coppice::store {

namespace {

template <class Value>
std::string to_etcd_value(const Value& value) {
  std::vector<std::byte> bytes;
  detail::writer to{bytes};
  encode(to, value);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

template <class Value>
std::optional<Value> from_etcd_value(std::string_view bytes) {
  // The memory limit admits any list of rows: a row with a short key is far smaller encoded.
  detail::reader from{std::as_bytes(std::span{bytes}), sizeof(piece) * bytes.size() + 65'536};
  Value value;
  if (!decode(from, value)) return std::nullopt;
  return value;
}

}  // namespace

std::string tombstone_lease_request() {
  constexpr std::chrono::seconds lifetime = std::chrono::days{1} + tombstone_lease_reuse;
  return etcd_request{}.number(etcd_field::lease_grant::requested_ttl, lifetime.count()).bytes;
}

store_mark new_etcd_mark() {
  store_mark mark;
  std::random_device random;
  for (int i = 0; i < 4; ++i) mark.id += std::to_string(random());
  return mark;
}

std::string encode_etcd_mark(const store_mark& mark) { return to_etcd_value(mark); }

store_mark decode_etcd_mark(std::string_view value) {
  return from_etcd_value<store_mark>(value).value_or(store_mark{});
}

result<store_mark> check_etcd_mark(std::string_view value, const server_options& options) {
  const etcd_keys keys{options.cluster};
  const auto refuse = [&keys](const std::string& reason) {
    return error{errc::unreachable, "etcd, prefix " + keys.prefix() + ": " + reason};
  };
  store_mark mark = decode_etcd_mark(value);
  if (mark.written_as == etcd_restoring_format)
    return refuse(
        "a restore is running or was interrupted; wait for it, or run `coppice store restore` "
        "again");
  if (const std::string reason = check_mark(mark, options); !reason.empty()) return refuse(reason);
  if (mark.id.empty())
    return refuse("the key " + keys.mark() +
                  " is damaged or belongs to another application; restore a backup or choose "
                  "another cluster name");
  return mark;
}

etcd_note etcd_note::parse(std::string_view value) {
  const std::size_t count_at = value.rfind('/') + 1;
  return {std::string{value.substr(0, count_at)}, from_decimal(value.substr(count_at))};
}

void sort_etcd_rows(std::vector<piece>& rows) { std::ranges::sort(rows, {}, &piece::key); }

std::string encode_etcd_rows(const std::vector<piece>& rows) { return to_etcd_value(rows); }

std::optional<std::vector<piece>> decode_etcd_rows(std::string_view bytes) {
  auto rows = from_etcd_value<std::vector<piece>>(bytes);
  if (rows) sort_etcd_rows(*rows);
  return rows;
}

}  // namespace coppice::store
