// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/schema.hpp>

#include <string>
#include <vector>

/// An index with the type of its state erased.
namespace coppice::detail {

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
};

struct index_spec {
  const schema* own = nullptr;  ///< of the state
  std::uint32_t version = 1;  ///< likewise
  std::vector<index_field> fields{};
  std::string default_values{};
  /// The encoded values of the fields.
  std::string (*values_in)(const void* state) = nullptr;
  /// Decodes a state, and puts those values into a `std::string`.
  bool (*decode_values)(void* values, reader& from) = nullptr;
};

}  // namespace coppice::detail
