// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/durable/detail/dedup_table.hpp>
#include <coppice/runtime/durable/detail/schema.hpp>

#include <cstddef>
#include <span>
#include <string>
#include <string_view>

namespace coppice::detail {

/// The parts of a durable actor's record. Refers to the bytes that it was parsed from.
struct stored_record {
  bool erased = true;  ///< it holds no state
  std::string_view shape{};
  std::string names{};  ///< see `stored_schema`
  std::span<const std::byte> state{};
};

/// Reads the record's deduplication table into `table`. An empty `value` counts as erased.
result<stored_record> parse_record(std::string_view value, calls& table);

/// The state in a record as JSON, with the field names of `own`; see docs/operating/state.md. Text
/// is copied as it is, so the result may not be UTF-8. `not_found`: the record holds no state.
result<std::string> state_as_json(std::string_view value, const schema& own);

}  // namespace coppice::detail
