// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/encodable.hpp>
#include <coppice/actors/detail/enum_table.hpp>
#include <coppice/actors/detail/field_names.hpp>
#include <coppice/actors/detail/portable_integer.hpp>
#include <coppice/runtime/http/detail/json_value.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

/// Maps events and replies to JSON by the names of their fields; see docs/concepts/routes.md.
namespace coppice::detail {

template <class T>
inline constexpr auto json_names = []<std::size_t... Index>(std::index_sequence<Index...>) {
  static_assert((!field_name_of<Index, T>.empty() && ...),
                "coppice: this compiler does not reveal the names of this struct's fields, which "
                "JSON needs: declare the struct at namespace scope");
  return std::array<std::string_view, sizeof...(Index)>{field_name_of<Index, T>...};
}(std::make_index_sequence<field_count<T>>{});

constexpr bool is_json_kind(wire_kind kind) noexcept {
  return kind != wire_kind::none && kind != wire_kind::variant && kind != wire_kind::address &&
         kind != wire_kind::bytes && kind != wire_kind::array_of_bytes;
}

/// Whether `write_json` compiles for an encodable `T`. `Outer` are the types around it.
template <class T, class... Outer>
consteval bool has_json_form();
template <class... Outer, class... Parts>
consteval bool have_json_forms(types<Parts...>) {
  return (has_json_form<Parts, Outer...>() && ...);
}
template <class T, std::size_t... Index>
consteval bool has_field_names(std::index_sequence<Index...>) {
  return (!field_name_of<Index, T>.empty() && ...);
}
template <class T, class... Outer>
consteval bool has_json_form() {
  if constexpr ((std::is_same_v<T, Outer> || ...)) {
    return true;
  } else if constexpr (kind_of<T>() == wire_kind::time) {
    return std::is_integral_v<typename T::rep>;
  } else {
    if constexpr (kind_of<T>() == wire_kind::aggregate)
      if (!has_field_names<T>(std::make_index_sequence<field_count<T>>{})) return false;
    return is_json_kind(kind_of<T>()) && have_json_forms<T, Outer...>(typename parts<T>::type{});
  }
}

template <class T>
consteval wire_kind json_kind() {
  constexpr wire_kind kind = kind_of<T>();
  static_assert(is_json_kind(kind),
                "coppice: this field has no JSON form. A route takes numbers, enums, std::string, "
                "containers, optional, pair, tuple, chrono, and plain aggregates of these");
  return kind;
}

template <class T>
concept map_of_texts = map_container<T> && std::is_same_v<typename T::key_type, std::string>;
template <class T>
concept map_of_named_enums = map_container<T> && named_enum<typename T::key_type>;

/// Appends `x` to `to`.
template <class T>
void write_json(std::string& to, const T& x);

/// Appends the elements of an array or the members of an object, with commas between them.
struct json_list {
  std::string& to;
  bool is_empty = true;

  std::string& element();
  std::string& member(std::string_view name);
};

struct write_json_members {
  json_list list;
  const std::string_view* name;

  template <class... Fs>
  void operator()(const Fs&... each) {
    (detail::write_json(list.member(*name++), each), ...);
  }
};

template <class T>
void write_json(std::string& to, const T& x) {
  using enum wire_kind;
  constexpr wire_kind kind = json_kind<T>();
  [[maybe_unused]] json_list list{to};
  if constexpr (kind == boolean) {
    to += x ? "true" : "false";
  } else if constexpr (kind == integer) {
    using widest =
        std::conditional_t<std::is_signed_v<portable_integer<T>>, std::int64_t, std::uint64_t>;
    append_json_integer(to, widest{static_cast<portable_integer<T>>(x)});
  } else if constexpr (named_enum<T>) {
    append_json_enumerator(to, checked_enum<T>::table, detail::enum_bits(x));
  } else if constexpr (kind == enumeration) {
    detail::write_json(to, static_cast<std::underlying_type_t<T>>(x));
  } else if constexpr (kind == real) {
    append_json_real(to, x);
  } else if constexpr (kind == text) {
    append_json_text(to, x);
  } else if constexpr (kind == duration) {
    detail::write_json(to, x.count());
  } else if constexpr (kind == time) {
    const auto whole = std::chrono::floor<std::chrono::seconds>(x);
    // In this unit, `whole` may lie just below the range of `x`.
    const auto rest = std::chrono::duration_cast<std::chrono::nanoseconds>(x.time_since_epoch() %
                                                                           std::chrono::seconds{1});
    append_json_time(to, {whole, rest.count() < 0 ? rest + std::chrono::seconds{1} : rest});
  } else if constexpr (kind == optional) {
    if (x) detail::write_json(to, *x);
    else to += "null";
  } else if constexpr (kind == aggregate) {
    to += '{';
    with_fields(x, write_json_members{list, json_names<T>.data()});
    to += '}';
  } else if constexpr (map_of_texts<T>) {
    to += '{';
    for (const auto& [name, item] : x) detail::write_json(list.member(name), item);
    to += '}';
  } else if constexpr (map_of_named_enums<T>) {
    to += '{';
    for (const auto& [key, item] : x) {
      append_json_enumerator(list.element(), checked_enum<typename T::key_type>::table,
                             detail::enum_bits(key), true);
      detail::write_json(to += ':', item);
    }
    to += '}';
  } else if constexpr (kind == tuple) {
    to += '[';
    std::apply([&](const auto&... part) { (detail::write_json(list.element(), part), ...); }, x);
    to += ']';
  } else {
    to += '[';
    for (const auto& element : x)
      detail::write_json<typename T::value_type>(list.element(), element);
    to += ']';
  }
}

/// Fills a `T` that was just constructed. Throws `json_mistake`.
template <class T>
void read_json(const json_value& from, T& into);

/// Whether the field is optional, or its struct initialises it to something other than zero or
/// empty. `field` still has its initial value.
template <class Field>
bool has_json_default(const Field& field) {
  if constexpr (kind_of<Field>() == wire_kind::optional) return true;
  std::string initial, zero;
  detail::write_json(initial, field);
  detail::write_json(zero, Field{});
  return initial != zero;
}

/// Reads an aggregate's fields from the members of an object.
struct read_json_members {
  const json_value& from;
  std::span<const std::string_view> names;
  /// Which fields without a default may be missing: all or one, but never `required`.
  bool all_optional = false;
  std::string_view one_optional{};
  std::span<const std::string_view> required{};

  template <class... Fs>
  void operator()(Fs&... each) const {
    std::array<std::uint32_t, sizeof...(Fs)> tokens{};
    from.find_members(names, tokens);
    [[maybe_unused]] std::size_t next = 0;
    ((read(names[next], tokens[next], each), ++next), ...);
  }
  template <class Field>
  void read(std::string_view name, Field& field) const {
    read(name, from.token_of(name), field);
  }
  template <class Field>
  void read(std::string_view name, std::uint32_t token, Field& field) const {
    if (token != 0) detail::read_json(from.child(token, name), field);
    else if (!may_omit(name) && !has_json_default(field)) from.reject_member(name, "is missing");
  }
  bool may_omit(std::string_view name) const noexcept;
};

template <class Duration>
void read_json_time(const json_value& from, std::chrono::sys_time<Duration>& into) {
  using real_seconds = std::chrono::duration<double>;
  const json_time given = from.time();
  const real_seconds since{given.seconds.time_since_epoch()};
  if (since < real_seconds{Duration::min()} ||
      since + real_seconds{1} >= real_seconds{Duration::max()})
    from.reject("is too far from 1970 for this field");
  into = std::chrono::floor<Duration>(given.seconds) + std::chrono::floor<Duration>(given.fraction);
}

/// The braces refuse an enum without a fixed underlying type, which cannot hold every number.
template <class Enum>
Enum enum_from_bits(std::uint64_t bits) noexcept {
  return Enum{static_cast<std::underlying_type_t<Enum>>(bits)};
}

template <class T>
void read_json_enum_map(const json_value& from, T& into) {
  using key = typename T::key_type;
  for (const json_value& item : from.members()) {
    const auto [at, is_new] = into.insert(typename T::value_type{
        enum_from_bits<key>(item.enumerator_in_name(checked_enum<key>::table)),
        typename T::mapped_type{}});
    if (!is_new) item.reject("is a duplicate");
    detail::read_json(item, at->second);
  }
}

template <class T>
void read_json_collection(const json_value& from, T& into) {
  into.clear();
  // The array of pairs stays accepted, which clients have sent before the enum had names.
  if constexpr (map_of_named_enums<T>)
    if (!from.is_array()) return read_json_enum_map(from, into);
  if constexpr (map_of_texts<T>) {
    for (const json_value& item : from.members())
      detail::read_json(item, into[std::string{item.name()}]);
  } else {
    json_value item = from.first_element();
    for (std::size_t left = from.size(); left > 0; --left, item.advance()) {
      auto element = [] {
        if constexpr (!map_container<T>) return typename T::value_type{};
        else return std::pair<typename T::key_type, typename T::mapped_type>{};
      }();
      detail::read_json(item, element);
      if constexpr (!keyed_container<T>) into.emplace_back(std::move(element));
      else if (!into.insert(std::move(element)).second) item.reject("is a duplicate");
    }
  }
}

template <class T>
void read_json(const json_value& from, T& into) {
  using enum wire_kind;
  constexpr wire_kind kind = json_kind<T>();
  if constexpr (kind == boolean) {
    into = from.boolean();
  } else if constexpr (kind == integer && std::is_signed_v<portable_integer<T>>) {
    using limits = std::numeric_limits<portable_integer<T>>;
    into = static_cast<T>(from.integer(limits::min(), limits::max()));
  } else if constexpr (kind == integer) {
    into = static_cast<T>(from.natural(std::numeric_limits<T>::max()));
  } else if constexpr (named_enum<T>) {
    into = enum_from_bits<T>(from.enumerator(checked_enum<T>::table));
  } else if constexpr (kind == enumeration) {
    std::underlying_type_t<T> number{};
    detail::read_json(from, number);
    into = T{number};
  } else if constexpr (kind == real) {
    from.read_real(into);
  } else if constexpr (kind == text) {
    into = from.text();
  } else if constexpr (kind == duration) {
    typename T::rep count{};
    detail::read_json(from, count);
    into = T{count};
  } else if constexpr (kind == time) {
    read_json_time(from, into);
  } else if constexpr (kind == optional) {
    if (from.is_null()) into.reset();
    else detail::read_json(from, into.emplace());
  } else if constexpr (kind == aggregate) {
    with_fields(into, read_json_members{from, json_names<T>});
  } else if constexpr (kind == tuple || kind == array) {
    from.require_size(std::tuple_size_v<T>);
    json_value item = from.first_element();
    std::apply([&](auto&... part) { ((detail::read_json(item, part), item.advance()), ...); },
               into);
  } else {
    read_json_collection(from, into);
  }
}

}  // namespace coppice::detail
