// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::detail {

inline constexpr std::size_t name_bytes = 2;

/// One value of a parsed shape. Refers to the text that it was parsed from.
struct schema_node {
  bool is_struct() const noexcept { return text.front() == '{'; }

  std::string_view text;
  std::vector<schema_node> parts{};  ///< fields, elements or alternatives
  /// The names of this value's fields at any depth are [first_name, end_name) of the schema's. If
  /// the value is a field itself, its own name is the one before.
  std::size_t first_name = 0, end_name = 0;
  bool recursive = false;  ///< a struct that contains itself
};

/// `shape` must be well-formed: one of this build, or one that `shapes_differ` has accepted.
schema_node parse_shape(std::string_view shape);
bool is_well_formed(std::string_view shape);
/// The shape of a tree whose parts may have been replaced.
std::string shape_text(const schema_node& of);
/// The hashes of that tree's fields, out of those of the parsed shape.
std::string names_in(const schema_node& of, std::string_view names);

}  // namespace coppice::detail
