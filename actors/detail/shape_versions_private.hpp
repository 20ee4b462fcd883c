// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/shape_tree_private.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

/// The shapes of types with versions; see "Versions" in docs/internals/codec.md. Pure.
namespace coppice::detail {

inline bool has_versions(std::string_view shape) noexcept {
  return shape.find("t<v") != std::string_view::npos;
}
/// 0 unless the field is a version mark.
std::uint32_t version_in_mark(const schema_node& field) noexcept;
/// Whether the struct itself has version marks.
bool has_marks(const schema_node& of) noexcept;
/// By version. A value without marks is its own version 1. Each keeps the value's field name.
std::map<std::uint32_t, schema_node> forms_of(const schema_node& of);
/// What an earlier release sees: version 1 of each value that has one.
schema_node first_version_of(schema_node of);

/// How a build reads what another one writes. Refers to the two shapes.
struct shape_match {
  /// Continues "it cannot be read: ". If it is set, the other members mean nothing.
  std::string missing_version{};
  /// The two shapes with only the forms that the decoder chooses.
  schema_node reading{}, written{};
  bool has_newer_version = false;  ///< which the reader skips
  bool is_upgraded = false;
  bool upgrade_drops_fields = false;  ///< the reader's old type lacks fields that are written
  /// The shape of each type of the reader that has versions, and the version that is chosen.
  std::set<std::pair<std::string, std::uint32_t>> chosen{};
};
/// `readable`: see `readable_shape`. Both may be anything that a peer has sent.
shape_match match_versions(std::string_view readable, std::string_view written);

/// As `shapes_differ`. `is_reader_here`: which of the two the sentence calls "here".
std::optional<std::string> cannot_read(std::string_view readable, std::string_view written,
                                       bool is_reader_here);
/// Whether decoding and encoding a value would lose fields or a newer version.
bool has_unknown_parts(std::string_view readable, std::string_view written);

}  // namespace coppice::detail
