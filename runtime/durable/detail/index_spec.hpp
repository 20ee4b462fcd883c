// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <string>
#include <vector>

/// An index with the type of its state erased.
namespace coppice::detail {

struct json_type;

struct index_field {
  /// Part of an index's identity.
  enum class kind : char {
    boolean = 'b',
    integer = 'i',
    single = 'f',
    real = 'r',
    text = 's',
    duration = 'd',
    time = 't'
  };
  std::string_view name;
  std::size_t position = 0;  ///< in the state
  kind is = kind::integer;
  bool is_optional = false;
  /// Of a duration: encodes a number of its units.
  std::string (*from_count)(std::int64_t) = nullptr;
  json_type (*enum_type)() = nullptr;  ///< of an enum that has names
};

/// What an index takes from a stored state.
struct indexed_state {
  std::string values{};  ///< of its fields, encoded
  std::string* json = nullptr;  ///< receives the whole state, unless it is null
};

struct index_spec {
  const schema* own = nullptr;  ///< of the state
  std::uint32_t version = 1;  ///< likewise
  std::vector<index_field> fields{};
  std::string default_values{};
  /// The encoded values of the fields.
  std::string (*values_in)(const void* state) = nullptr;
  /// Decodes a state, and fills an `indexed_state`.
  bool (*decode_values)(void* into, reader& from) = nullptr;
  json_type (*state_json)() = nullptr;  ///< null: the state has no JSON form
};

}  // namespace coppice::detail
