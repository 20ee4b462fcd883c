// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/groups/detail/key_definition.hpp>

#include <cstdint>
#include <set>
#include <string>
#include <string_view>

/// Whether a build's events still reach the stored records of a group. Pure.
namespace coppice::detail {

/// The catalog's row with the keys under which a group's records were written. Stored: fields are
/// appended.
struct recorded_keys {
  key_definitions events{};

  static std::string row_key(std::string_view group);
  store::piece as_row(std::string_view group) const;
};

/// What a store says about the keys of one group. Sent to commands: fields are appended.
struct stored_keys {
  recorded_keys recorded{};  ///< empty: the catalog has no row, as after release 0.4
  /// The numbers of parts between colons in the keys of the records that were read.
  std::set<std::uint32_t> part_counts{};

  void add_record(std::string_view key);
};

/// Names an event whose key no longer selects the same records; empty if there is none.
std::string key_change(const stored_keys& stored, const key_definitions& next);

}  // namespace coppice::detail
