// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/enum_table.hpp>
#include <coppice/actors/detail/field_names.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// Whether this build can read what another one has stored. A shape gives the types of the fields
/// only, so hashes of their names are stored with it. See docs/internals/codec.md.
namespace coppice::detail {

struct field_name_check;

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
/// `own` must outlive the result.
field_name_check name_check_for(const schema& own);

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

/// A named event whose key `key_of` accepts.
template <class E>
concept event_with_stored_key =
    !wire_name<E>().empty() &&
    (has_compound_key<E> || key_part<typename member<std::remove_cv_t<decltype(E::key)>>::type>);

template <class E>
std::string key_in_envelope(const node& x) {
  if constexpr (request_event<E>)
    if (has_record(x, request_node<E>::as_request))
      return key_of(static_cast<const request_node<E>&>(x).value);
  return key_of(static_cast<const event_node<E>&>(x).value);
}

template <auto Member>
constexpr const char* signature_with_member() noexcept {
  return __PRETTY_FUNCTION__;
}

template <class T>
inline constexpr auto key_signatures_of = []<std::size_t... Index>(std::index_sequence<Index...>) {
  return std::array{signature_with_member<std::get<Index>(T::key)>()...};
}(std::make_index_sequence<std::tuple_size_v<decltype(T::key)>>{});

/// One for each field of the event's key. Empty if the key is not a constant expression.
template <class T>
std::span<const char* const> key_signatures() noexcept {
  if constexpr (requires { signature_with_member<std::get<0>(T::key)>(); }) {
    return key_signatures_of<T>;
  } else if constexpr (requires { signature_with_member<T::key>(); }) {
    static constexpr const char* only = signature_with_member<T::key>();
    return {&only, 1};
  } else {
    return {};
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

/// Never destroyed: a node in a global variable commits after function-local statics are gone.
template <class T>
const schema& schema_of() {
  static const schema* const made = [] {
    schema_source from{wire_name<T>()};
    from.type_name = pretty_name<T>();
    if constexpr (checked_to_travel<T>()) {
      from.shape = &wire<T>::shape;
      from.names = &collect_names<T>;
    }
    if constexpr (event_with_stored_key<T>) {
      from.key_in = &key_in_envelope<T>;
      from.key_signatures = key_signatures<T>();
    }
    if constexpr (has_schema_version<T> && !versioned_type<T>)
      from.ignored_version = static_cast<std::uint32_t>(T::schema_version);
    return new_schema(from);
  }();
  return *made;
}

}  // namespace coppice::detail
