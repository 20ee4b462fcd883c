// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/rows/group_rows_private.hpp>

#include <optional>

/// The keys and values of the rows of journals and tables; see docs/internals/collections.md. Pure.
namespace coppice::detail {

inline constexpr std::string_view collection_root = "m/";
/// Half of a reply of the store, so that a short reply shows the end of a range.
inline constexpr std::size_t max_collection_row_bytes = store::max_row_bytes / 2;

inline bool is_collection_id(std::string_view id) { return id.find('/') != std::string_view::npos; }
/// The group of a journal, table or index. Any other id is returned as it is.
inline std::string group_in_id(const std::string& id) { return id.substr(0, id.find('/')); }

std::string collection_prefix(std::string_view id);
/// Begins the keys of one actor's rows.
std::string generation_prefix(std::string_view of_collection, std::string_view actor,
                              std::uint64_t generation);

/// The parts of a row's key.
struct row_place {
  /// Nothing: the key is malformed.
  static std::optional<row_place> of(std::string_view key);
  std::string group, name, actor;
  std::uint64_t generation = 0;
  std::string prefix;  ///< its `generation_prefix`
};
/// What follows the `generation_prefix`.
std::string_view key_in_row(std::string_view row_key) noexcept;
/// That as decimal digits, or as the string that it encodes.
std::string key_text_in_row(std::string_view row_key);

/// Its generation is 0 if the record has no such collection. Fails if the record is damaged.
result<collection_head> head_in_record(std::string_view record, std::string_view name);
/// Why a collection that was stored as one kind cannot be used as the other; empty if it can.
std::string kind_conflict(collection_kind stored, collection_kind own);

result<void> check_row_size(std::string_view value);
result<std::string> encode_row(const state_codec& value, std::int64_t time,
                               const unknown_fields* preserved);

}  // namespace coppice::detail
