// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

/// The fingerprint of an event: a hash of its name, and then one of each field. Pure.
namespace coppice::detail {

/// Hashes the fields as they are encoded.
std::vector<std::uint64_t> encoded_fingerprint(std::string_view name,
                                               std::span<const std::byte> fields);

/// Equal values get equal hashes: the elements of sets and maps are sorted at every depth, -0.0
/// counts as 0.0, and all NaNs are alike. `fields` must be an event that this build has encoded,
/// and `shape` its shape.
std::vector<std::uint64_t> canonical_fingerprint(std::string_view name,
                                                 std::span<const std::byte> fields,
                                                 std::string_view shape);

/// Both fingerprints of an event.
struct fingerprint_view {
  std::span<const std::uint64_t> encoded, canonical;
  std::string_view shape;  ///< empty: it is unknown
};

/// Compares the fields that have the same shape in both events, so that a build may append fields
/// at any depth. The shapes must have no `schema_conflict`.
bool have_equal_fields(const fingerprint_view& a, const fingerprint_view& b);

}  // namespace coppice::detail
