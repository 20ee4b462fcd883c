// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/ask.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/runtime/durable/detail/dedup_table.hpp>
#include <coppice/supervision/groups/detail/state_codec.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

/// A durable actor's record as bytes; see docs/internals/formats.md. Pure.
namespace coppice::detail {

class unknown_fields;

/// Fields that a newer build has appended. Null: this build knows all fields.
using preserved_fields = std::shared_ptr<const unknown_fields>;

/// The parts of a durable actor's record. Refers to the bytes that it was parsed from.
struct stored_record {
  bool erased = true;  ///< it holds no state
  std::string_view shape{};
  std::string names{};  ///< see `stored_schema`
  std::span<const std::byte> state{};
  std::shared_ptr<const std::string>
      joined{};  ///< owns the parts of a state that was stored in two
};

/// Returns the record without its recent replies, which it puts `into`. Nothing: they are damaged.
std::optional<std::string_view> split_record(std::string_view value, recent_replies& into);
/// Reads the record's deduplication table into `table`. An empty `value` counts as erased.
result<stored_record> parse_record(std::string_view value, dedup_table& table);

/// Fills the state from a record that is not erased. The error says why this build cannot read it.
result<preserved_fields> decode_state(const stored_record& record, const state_codec& into);
/// Fills the state from a record that `decode_state` has accepted, or that this build has written.
result<void> decode_state_again(std::string_view value, const state_codec& into);
/// Replaces the state with what `encode_state` has written, or with its default if that is empty.
bool restore_state(std::span<const std::byte> encoded, const state_codec& into);
/// Appends the fields that this build knows. Returns why it cannot, or null.
const char* encode_state(const state_codec& from, std::vector<std::byte>& into);

/// What a record is to hold besides the deduplication table.
struct record_content {
  enum class kind : std::uint8_t {
    state,
    erased,
    tombstone  ///< erased, and deleted by the store after a day
  };
  kind what = kind::state;
  const unknown_fields* preserved = nullptr;
  const std::vector<std::byte>* encoded_state = nullptr;  ///< null: encode the current state
};
/// Fails with `limit` if the state is too large, or if this build could not decode it again.
/// `buffer` is scratch space.
result<std::string> encode_record(const dedup_table& table, const state_codec& state,
                                  const record_content& content, std::vector<std::byte>& buffer);

/// False if `convert_record` would certainly return empty text.
bool needs_conversion(std::string_view value, const schema& own);
/// The record with its state as this build writes it, and without newer versions. Empty text: it
/// is like that already. Fails as `decode_state` and `encode_record` do.
result<std::string> convert_record(std::string_view value, const state_type& type);

/// The state in a record as JSON, with the fields of `type`; see docs/operating/state.md. Text
/// is copied as it is, so the result may not be UTF-8. `not_found`: the record holds no state.
result<std::string> state_as_json(std::string_view value, const state_type& type);

}  // namespace coppice::detail
