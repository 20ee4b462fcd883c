// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <set>
#include <string>
#include <string_view>
#include <utility>

/// The value of a removed last field stays in the records. A field that a later build appends looks
/// like that one under a new name, so the catalog remembers what builds have removed. Pure.
namespace coppice::detail {

/// Stored: fields are appended.
struct removed_fields {
  /// The position of each, with the versions on the way to it, and the hash of its name.
  std::set<std::pair<std::string, std::string>> all{};

  /// A build with the state `own` runs while records have the schema `stored`.
  void note_build(stored_schema stored, const schema& own);
  /// Why `own` must not read such records; empty if it reuses no removed field's place.
  std::string reuse(stored_schema stored, const schema& own) const;
  std::string reuse_in(std::string_view record, const schema& own) const;

  bool operator==(const removed_fields&) const = default;
};

/// Whether `reuse` could find anything.
bool has_renamed_fields(stored_schema stored, const schema& own);
std::string removed_fields_key(std::string_view group);

}  // namespace coppice::detail
