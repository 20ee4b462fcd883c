// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/row_format_private.hpp>

#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/durable/detail/ordered_bytes.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

constexpr int generation_digits = 16;

const char* collection_kind_text(collection_kind kind) {
  if (kind == collection_kind::journal) return "a journal";
  return kind == collection_kind::text_table ? "a table with string keys"
                                             : "a table with integer keys";
}

}  // namespace

std::string collection_prefix(std::string_view id) {
  return std::string{collection_root} + key_segment(id) + '/';
}

std::string generation_prefix(std::string_view of_collection, std::string_view actor,
                              std::uint64_t generation) {
  std::string prefix;
  prefix.reserve(of_collection.size() + actor.size() + 1 + generation_digits +
                 ordered_integer_bytes);
  prefix.append(of_collection).append(key_segment(actor)) += '/';
  append_hex(prefix, generation, generation_digits);
  return prefix;
}

std::string_view key_in_row(std::string_view row_key) noexcept {
  const std::size_t actor_end = row_key.find('/', row_key.find('/', collection_root.size()) + 1);
  if (actor_end == std::string_view::npos) return {};
  return row_key.substr(std::min(row_key.size(), actor_end + 1 + generation_digits));
}

std::string key_text_in_row(std::string_view row_key) {
  const std::string_view key = key_in_row(row_key);
  if (key.starts_with('s')) return std::string{key.substr(1)};
  return is_ordered_negative(key) ? std::to_string(static_cast<std::int64_t>(ordered_bits(key)))
                                  : std::to_string(ordered_bits(key));
}

std::optional<row_place> row_place::of(std::string_view key) {
  const std::size_t id_at = collection_root.size(), id_end = key.find('/', id_at);
  if (id_end == std::string_view::npos || key_in_row(key).empty()) return std::nullopt;
  const std::string id = from_key_segment(key.substr(id_at, id_end - id_at));
  if (!is_collection_id(id)) return std::nullopt;
  key.remove_suffix(key_in_row(key).size());
  const std::size_t actor_end = key.size() - generation_digits - 1;
  return row_place{group_in_id(id), id.substr(id.find('/') + 1),
                   from_key_segment(key.substr(id_end + 1, actor_end - id_end - 1)),
                   hex_in<std::uint64_t>(key.substr(actor_end + 1)), std::string{key}};
}

result<collection_head> head_in_record(std::string_view record, std::string_view name) {
  dedup_table table;
  if (const auto parsed = parse_record(record, table); !parsed) return parsed.error();
  const auto found = std::ranges::find(table.collections, name, &collection_head::name);
  return found == table.collections.end() ? collection_head{} : *found;
}

std::string kind_conflict(collection_kind stored, collection_kind own) {
  if (stored == own) return {};
  return std::string{"it is stored as "} + collection_kind_text(stored) + ", but declared as " +
         collection_kind_text(own) + "; give the new one another name";
}

result<void> check_row_size(std::string_view value) {
  if (value.size() <= max_collection_row_bytes) return {};
  return invalid_request("a row is too large: " + std::to_string(value.size()) +
                         " bytes, and the limit is 512 KiB");
}

result<std::string> encode_row(const state_codec& value, std::int64_t time,
                               const unknown_fields* preserved) {
  constexpr std::size_t usual_bytes = 256;
  dedup_table header;
  header.appended_at = time;
  std::vector<std::byte> buffer;
  buffer.reserve(usual_bytes);
  auto row = encode_record(header, value, {.preserved = preserved}, buffer);
  if (auto fits = check_row_size({reinterpret_cast<const char*>(buffer.data()), buffer.size()});
      !fits)
    return fits.error();
  return row;
}

}  // namespace coppice::detail
