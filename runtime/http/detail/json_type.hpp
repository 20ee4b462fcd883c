// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/portable_integer.hpp>
#include <coppice/runtime/http/detail/json.hpp>

#include <chrono>
#include <cstdint>
#include <limits>
#include <string_view>
#include <vector>

/// The JSON form of a type as data, for `routes::describe`.
namespace coppice::detail {

struct json_type;
/// A function, because a type may contain itself.
using json_type_source = json_type (*)();

struct json_member {
  std::string_view name;  ///< empty unless it is a field
  json_type_source type;
  bool is_required = true;
};

struct json_type {
  enum class kind : std::uint8_t {
    boolean,
    integer,
    real,
    text,
    enumeration,  ///< with names
    time,
    optional,
    object,
    map,
    tuple,
    list
  };
  json_type(kind what, std::initializer_list<json_member> of = {}, std::string_view cpp_name = {});
  /// An integer's range.
  json_type(std::int64_t lowest, std::uint64_t highest);
  json_type(const json_type& other);
  json_type(json_type&& other) noexcept;
  json_type& operator=(const json_type& other);
  json_type& operator=(json_type&& other) noexcept;
  ~json_type();

  kind is;
  std::vector<json_member> parts;
  std::string_view name;  ///< of a struct or an enumeration
  std::int64_t min = 0;
  std::uint64_t max = 0;  ///< also the size of a `std::array`
  const enum_table* enumerators = nullptr;
  /// Of a struct or an enumeration. It is the same in requests and replies.
  const void* identity = nullptr;
  bool may_write_null = false;  ///< for values that JSON cannot express
};

template <std::uint32_t Max>
json_type json_limit_type() {
  return {1, Max};
}

template <class T>
json_type json_enum_of() {
  json_type made{json_type::kind::enumeration, {}, pretty_name<T>()};
  made.enumerators = &checked_enum<T>::table;
  made.identity = canonical_id(type_id_of<T>);
  return made;
}

/// Of a real number or a time.
template <class T>
json_type json_nullable_of(json_type::kind what) {
  json_type made{what};
  made.may_write_null = true;
  // A type that spans fewer years on each side of 1970 cannot leave the years 0 to 9999.
  if constexpr (kind_of<T>() == wire_kind::time)
    made.may_write_null =
        std::chrono::duration<double>{T::duration::max()} > std::chrono::years{1'969};
  return made;
}

/// A request may omit fields that a reply always has.
template <class T, bool IsInput>
json_type json_type_of();

template <class T, bool IsInput, class... Fs, std::size_t... Index>
json_type json_object_of(types<Fs...>, std::index_sequence<Index...>) {
  json_type made{
      json_type::kind::object,
      {json_member{json_names<T>[Index], &json_type_of<std::remove_cv_t<Fs>, IsInput>}...},
      pretty_name<T>()};
  made.identity = canonical_id(type_id_of<T>);
  if constexpr (requires { json_limit_type<T::runtime_max_limit>(); })
    for (json_member& x : made.parts)
      if (x.name == "limit") x.type = &json_limit_type<T::runtime_max_limit>;
  if constexpr (IsInput) {
    [[maybe_unused]] T initial{};
    ((made.parts[Index].is_required = !detail::has_json_default(field_at<Index>(initial))), ...);
  }
  return made;
}

template <class T, bool IsInput, std::size_t... Index>
json_type json_tuple_of(std::index_sequence<Index...>) {
  return {json_type::kind::tuple,
          {json_member{
              {}, &json_type_of<std::remove_cvref_t<std::tuple_element_t<Index, T>>, IsInput>}...}};
}

template <class T, bool IsInput>
json_type json_type_of() {
  using enum wire_kind;
  using as = json_type::kind;
  constexpr wire_kind kind = json_kind<T>();
  if constexpr (kind == boolean) return {as::boolean};
  else if constexpr (kind == integer)
    return {std::numeric_limits<portable_integer<T>>::min(),
            std::numeric_limits<portable_integer<T>>::max()};
  else if constexpr (named_enum<T>) return json_enum_of<T>();
  else if constexpr (kind == enumeration) return json_type_of<std::underlying_type_t<T>, false>();
  else if constexpr (kind == duration) return json_type_of<typename T::rep, false>();
  else if constexpr (kind == real) return json_nullable_of<T>(as::real);
  else if constexpr (kind == text) return {as::text};
  else if constexpr (kind == time) return json_nullable_of<T>(as::time);
  else if constexpr (kind == aggregate)
    return json_object_of<T, IsInput>(field_types<T>{}, std::make_index_sequence<field_count<T>>{});
  else if constexpr (kind == tuple)
    return json_tuple_of<T, IsInput>(std::make_index_sequence<std::tuple_size_v<T>>{});
  else if constexpr (map_of_texts<T> || map_of_named_enums<T>)
    return {as::map, {json_member{{}, &json_type_of<typename T::mapped_type, IsInput>}}};
  else {
    json_type made{kind == optional ? as::optional : as::list,
                   {json_member{{}, &json_type_of<typename T::value_type, IsInput>}}};
    if constexpr (kind == array) made.max = std::tuple_size_v<T>;
    return made;
  }
}

}  // namespace coppice::detail
