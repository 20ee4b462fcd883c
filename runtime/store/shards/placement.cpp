// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/shards/placement_private.hpp>

#include <coppice/runtime/store/key_segment_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <array>
#include <charconv>
#include <utility>

namespace coppice::store {

namespace {

/// Ranges whose keys have no owner, and are only on the home.
constexpr std::array<std::string_view, 5> home_prefixes{"c/", "u/", "ur/", "k/%builds/",
                                                        "k/%held/"};

/// The first `count` segments of the key, each with its slash; empty if it has fewer.
std::string_view leading_segments(std::string_view key, int count) noexcept {
  std::size_t end = 0;
  for (; count > 0; --count, ++end)
    if (end = key.find('/', end); end == std::string_view::npos) return {};
  return key.substr(0, end);
}

/// Counts from 0, which is the key's root and cannot be asked for.
std::string_view segment_at(std::string_view key, int position) noexcept {
  const std::string_view before = leading_segments(key, position);
  if (before.empty()) return {};
  key.remove_prefix(before.size());
  return key.substr(0, key.find('/'));
}

std::string record_named(std::string_view group, std::string_view actor) {
  if (group.empty() || actor.empty()) return {};
  return std::string{"s/"}.append(group).append("/").append(actor);
}

std::string record_named_at(std::string_view key, int position) {
  return record_named(segment_at(key, position), segment_at(key, position + 1));
}

bool is_size_row(std::string_view key) noexcept {
  return key.starts_with("q/") && segment_at(key, 2) == "z";
}

/// `prefix` ends with a slash.
bool is_range_below(std::string_view prefix, std::string_view from, std::string_view to) {
  if (prefix.empty() || !from.starts_with(prefix)) return false;
  std::string end{prefix};
  end.back() = '/' + 1;
  return to <= end;
}

/// The low bits of FNV-1a depend only on the low bits of each byte, so the hash is multiplied by
/// 2^64 divided by the golden ratio, and its high half is used (Knuth's multiplicative hashing).
std::uint64_t placement_hash(std::string_view text) noexcept {
  const std::uint64_t hash = detail::route_hash(text);
  return (hash ^ hash >> 32) * 0x9e37'79b9'7f4a'7c15 >> 32;
}

}  // namespace

std::string owner_of(std::string_view key, std::string_view value) {
  if (key.size() < 2 || key[1] != '/') return {};
  const std::string_view first = segment_at(key, 1);
  switch (key[0]) {
    case 's':
    case 'i': return record_named_at(key, 1);
    case 'x': return record_named_at(key, 2);
    case 'w': return record_named_at(key, 4);
    case 'o': return record_named_at(key, 5);
    case 'q': return record_named(first, segment_at(key, is_size_row(key) ? 3 : 2));
    case 'm': return record_named(first.substr(0, first.rfind("%2F")), segment_at(key, 2));
    case 'n': return record_named(first, detail::key_segment(value));
    default: return {};
  }
}

/// The keys 0 to 31 of a group go to the shards in turn. They include the partitions of queues,
/// inboxes and topics, which are too few for a hash to spread evenly.
std::size_t shard_of_record(std::string_view record_key, std::size_t count) noexcept {
  constexpr unsigned keys_in_turn = 32;
  if (count <= 1) return home_shard;
  const std::size_t actor_at = record_key.rfind('/') + 1;
  const char* const end = record_key.data() + record_key.size();
  unsigned number = keys_in_turn;
  if (std::from_chars(record_key.data() + actor_at, end, number).ptr != end ||
      number >= keys_in_turn)
    return placement_hash(record_key) % count;
  return (placement_hash(record_key.substr(0, actor_at)) + number) % count;
}

std::size_t shard_set::index_of(std::string_view record_key) const noexcept {
  return shard_of_record(record_key, size());
}

std::size_t shard_of(std::string_view key, std::string_view value, std::size_t count) {
  const std::string owner = owner_of(key, value);
  return owner.empty() ? home_shard : shard_of_record(owner, count);
}

bool may_be_on_any_shard(std::string_view key) noexcept {
  const auto contains_key = [key](std::string_view prefix) { return key.starts_with(prefix); };
  return key.starts_with("n/") ||
         (key.starts_with(catalog_root) && std::ranges::none_of(home_prefixes, contains_key));
}

std::optional<std::size_t> shard_of_range(std::string_view from, std::string_view to,
                                          std::size_t count) {
  for (const std::string_view prefix : home_prefixes)
    if (is_range_below(prefix, from, to)) return home_shard;
  const bool is_one_key = to <= std::string{from} + '\0' && !may_be_on_any_shard(from);
  const bool begins_with_owner = from.starts_with("i/") || from.starts_with("m/") ||
                                 (from.starts_with("q/") && !is_size_row(from));
  if (is_one_key || (begins_with_owner && is_range_below(leading_segments(from, 3), from, to)))
    return shard_of(from, {}, count);
  return std::nullopt;
}

result<std::vector<placed_change>> place(change whole, std::size_t count) {
  const bool has_only_rows = whole.seen == 0 && whole.value.empty();
  const std::size_t first = shard_of(whole.key, whole.value, count);
  std::vector<std::vector<piece>> rows(count);
  for (piece& row : whole.pieces) {
    const bool may_follow = has_only_rows && row.value.empty();
    if (may_be_on_any_shard(row.key) && owner_of(row.key, row.value).empty()) {
      for (std::size_t i = 0; i < count; ++i)
        if (i == first || may_follow) rows[i].push_back(row);
      continue;
    }
    const std::size_t shard = shard_of(row.key, row.value, count);
    if (shard != first && !may_follow)
      return error{errc::invalid, "the change of '" + whole.key + "' spans the shards " +
                                      std::to_string(first) + " and " + std::to_string(shard) +
                                      "; nothing was written"};
    rows[shard].push_back(std::move(row));
  }
  whole.pieces = std::exchange(rows[first], {});
  std::vector<placed_change> parts;
  parts.push_back({first, std::move(whole)});
  for (std::size_t i = 0; i < count; ++i)
    if (!rows[i].empty())
      parts.push_back({i, {parts.front().what.key, 0, {}, false, std::move(rows[i])}});
  return parts;
}

}  // namespace coppice::store
