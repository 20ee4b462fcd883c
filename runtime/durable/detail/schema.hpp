// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/field_names.hpp>

#include <cstddef>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Whether this build can read what another one has stored. A shape gives the types of the fields
/// only, so hashes of their names are stored with it. See docs/internals/codec.md.
namespace coppice::detail {

/// A schema as it is stored.
struct stored_schema {
  std::string_view shape;
  /// Two bytes for each field, in the order of the shape; zero for a field without a name. Empty if
  /// the writer recorded no names.
  std::string_view names;
};

/// The schema of a type of this build.
struct schema {
  schema(std::string of_shape, std::vector<std::string_view> of_fields);

  std::string shape;
  std::vector<std::string_view> fields;  ///< their names, in the order of the shape
  std::string names;  ///< as in `stored_schema`
};

/// Why data with the stored schema cannot be read: a type differs, or a name has moved. Empty if it
/// can. Appended and renamed fields are no reason.
std::string schema_conflict(stored_schema stored, const schema& own);

/// Walks a type in the same order as `shape_of`.
template <class T>
void collect_names(std::vector<std::string_view>& to, const enclosing* around) {
  constexpr wire_kind kind = kind_of<T>();
  if constexpr (kind == wire_kind::aggregate) {
    for (const enclosing* x = around; x; x = x->next)
      if (x->type == &type_mark<T>) return;
    [[maybe_unused]] const enclosing here{&type_mark<T>, around};
    [&]<std::size_t... I>(std::index_sequence<I...>) {
      ((to.push_back(field_name_of<I, T>), collect_names<field_t<I, T>>(to, &here)), ...);
    }(std::make_index_sequence<field_count<T>>{});
  } else {
    [&]<class... Parts>(types<Parts...>) {
      ((to.resize(to.size() + (kind == wire_kind::tuple)), collect_names<Parts>(to, around)), ...);
    }(typename parts<T>::type{});
  }
}

/// Never destroyed: a node in a global variable commits after function-local statics are gone.
template <class T>
const schema& schema_of() {
  static const schema* const made = [] {
    std::vector<std::string_view> fields;
    if constexpr (encodable<T>) collect_names<T>(fields, nullptr);
    return new schema{shape_of<T>(), std::move(fields)};
  }();
  return *made;
}

}  // namespace coppice::detail
