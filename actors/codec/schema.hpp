// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/enum_table.hpp>
#include <coppice/actors/detail/field_names.hpp>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Whether this build can read what another one has stored or sends. A shape gives the types of the
/// fields only, so hashes of their names accompany it. See docs/internals/codec.md.
namespace coppice::detail {

struct node;

/// A schema as it is stored.
struct stored_schema {
  std::string_view shape;
  /// Two bytes for each field, in the order of the shape; zero for a field without a name. Empty if
  /// the writer recorded no names.
  std::string_view names;
  std::string_view event{};  ///< the event's name; empty: the writer recorded none

  bool operator==(const stored_schema&) const = default;
  /// Of the shape and the names.
  std::uint64_t hash() const;
};

/// The schema of a type of this build.
struct schema {
  /// Returns the key of the event in an envelope.
  using key_reader = std::string (*)(const node& x);

  schema(std::string of_shape, std::vector<std::string_view> of_fields,
         std::string_view of_event = {}, key_reader of_key = nullptr);

  stored_schema as_stored() const noexcept { return {shape, names, event}; }
  /// With every version that this build can read.
  const schema& readable() const noexcept { return with_all_versions ? *with_all_versions : *this; }

  std::string shape;
  std::vector<std::string_view> fields;  ///< their names, in the order of the shape
  std::string names;  ///< as in `stored_schema`
  std::string_view event;  ///< the declared name; empty: the type has none
  key_reader key_in;  ///< null: the type is not an event with a key
  std::uint64_t hash = 0;  ///< of `as_stored`
  std::vector<std::string_view> key_fields{};  ///< their names
  /// A `schema_version` that does not count, because the type has no `previous_version`.
  std::uint32_t ignored_version = 0;
  std::shared_ptr<const schema> with_all_versions{};  ///< null: no part has versions
  /// For each integer in the shape, in its order, the names of its enum or null. Never stored.
  std::vector<const enum_table*> enums{};
  std::string_view type_name{};  ///< for people; never stored
};

/// Why data with the stored schema cannot be read: it is another event or version, a type differs,
/// or a name has moved. Empty if it can. Appended and renamed fields are no reason.
std::string schema_conflict(stored_schema stored, const schema& own);
/// Names a field that the other build has in another position. Empty if there is none, or if the
/// two shapes do not match.
std::string explain_moved_field(stored_schema theirs, const schema& own);

/// See `schema`.
struct collected_names {
  /// Without a name: a part of a tuple, or the mark or the form of a version.
  void add_field(std::string_view name = {});
  /// Null: an integer without names.
  void add_integer(const enum_table* names);

  std::vector<std::string_view> fields;
  std::vector<const enum_table*> enums;
};

/// Walks a type in the same order as `shape_of`.
template <class T>
void collect_names(collected_names& to, const enclosing* around);

template <class T, class... Fs, std::size_t... Index>
void collect_field_names([[maybe_unused]] collected_names& to,
                         [[maybe_unused]] const enclosing& here, types<Fs...>,
                         std::index_sequence<Index...>) {
  ((to.add_field(field_name_of<Index, T>), collect_names<Fs>(to, &here)), ...);
}
/// The parts of a tuple count as fields without a name.
template <bool AreFields, class... Parts>
void collect_part_names([[maybe_unused]] collected_names& to,
                        [[maybe_unused]] const enclosing* around, types<Parts...>) {
  if constexpr (AreFields) ((to.add_field(), collect_names<Parts>(to, around)), ...);
  else (collect_names<Parts>(to, around), ...);
}

template <class T>
void collect_names(collected_names& to, const enclosing* around) {
  constexpr wire_kind kind = kind_of<T>();
  if constexpr (kind == wire_kind::aggregate && versioned_type<T>) {
    const bool readable = wants_all_versions(around);
    wire<T>::chain::for_each(readable, [&]<class V>(std::type_identity<V>, std::uint32_t mark) {
      if (mark != 0) {
        to.add_field();
        to.add_field();
      }
      collect_field_names<V>(to, {&type_mark<V>, readable ? &all_versions : nullptr},
                             field_types<V>{}, std::make_index_sequence<field_count<V>>{});
    });
  } else if constexpr (kind == wire_kind::aggregate) {
    for (const enclosing* x = around; x; x = x->next)
      if (x->type == &type_mark<T>) return;
    collect_field_names<T>(to, {&type_mark<T>, around}, field_types<T>{},
                           std::make_index_sequence<field_count<T>>{});
  } else if constexpr (named_enum<T>) {
    to.add_integer(&checked_enum<T>::table);
  } else if constexpr (kind == wire_kind::integer || kind == wire_kind::enumeration) {
    to.add_integer(nullptr);
  } else if constexpr (kind != wire_kind::duration) {  // its count is no integer of the shape
    collect_part_names<kind == wire_kind::tuple>(to, around, typename parts<T>::type{});
  }
}

/// The field's name in a result of `signature_with_member`.
std::string_view member_in_signature(std::string_view signature);

/// What a schema is made of.
struct schema_source {
  std::string_view event;
  shape_writer shape = nullptr;
  void (*names)(collected_names& to, const enclosing* around) = nullptr;
  schema::key_reader key_in = nullptr;
  std::span<const char* const> key_signatures{};
  std::uint32_t ignored_version = 0;
  std::string_view type_name{};
};
const schema* new_schema(const schema_source& from);

/// The shape and the names only. Never destroyed.
template <class T>
const schema& field_schema_of() {
  static const schema* const made =
      new_schema({.event = {}, .shape = &wire<T>::shape, .names = &collect_names<T>});
  return *made;
}

}  // namespace coppice::detail
