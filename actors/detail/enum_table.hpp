// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/portable_integer.hpp>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <span>
#include <string_view>
#include <type_traits>

/// Finds and checks the names that an enum declares; see enum_names.hpp.
namespace coppice::detail {

template <class Enum>
struct declared_enumerator {
  Enum value;
  std::string_view name;
};
template <class Enum, std::size_t Size>
struct declared_enumerators {
  std::array<declared_enumerator<Enum>, Size> all;
};

template <class Declared, class Enum>
inline constexpr bool declares_names_of = false;
template <class Enum, std::size_t Size>
inline constexpr bool declares_names_of<declared_enumerators<Enum, Size>, Enum> = true;

/// Keeps a program's unrelated function template of this name from being instantiated.
template <class Enum>
void enumerator_names(Enum) = delete;

template <class T>
concept named_enum = std::is_enum_v<T> && declares_names_of<decltype(enumerator_names(T{})), T>;

/// The names of an enum whose type is erased.
struct enum_table {
  struct entry {
    std::uint64_t bits = 0;  ///< see `enum_bits`
    std::string_view name{};
  };

  /// Empty if the value has no name.
  std::string_view name_of(std::uint64_t bits) const noexcept {
    for (const entry& x : entries)
      if (x.bits == bits) return x.name;
    return {};
  }

  std::span<const entry> entries;
  // The range of the underlying type.
  std::int64_t min = 0;
  std::uint64_t max = 0;
};

/// The value's number, in two's complement.
template <class Enum>
constexpr std::uint64_t enum_bits(Enum x) noexcept {
  return static_cast<std::uint64_t>(detail::portable_number(x));
}

constexpr bool is_valid_enumerator(const enum_table::entry& x) noexcept {
  const bool is_numeric = x.name.find_first_not_of("0123456789+-.eE") == std::string_view::npos &&
                          x.name.find_first_of("0123456789") < x.name.find_first_of("eE");
  return !x.name.empty() && !is_numeric;
}

template <class Part, std::size_t Size>
consteval bool are_distinct(const std::array<enum_table::entry, Size>& all,
                            Part enum_table::entry::*part) {
  std::array<Part, Size> sorted{};
  for (std::size_t i = 0; i < Size; ++i) sorted[i] = all[i].*part;
  std::sort(sorted.begin(), sorted.end());
  return std::adjacent_find(sorted.begin(), sorted.end()) == sorted.end();
}

template <class Enum>
consteval auto declared_entries() {
  static_assert(
      requires { typename std::bool_constant<enumerator_names(Enum{}).all.empty()>; },
      "coppice: `enumerator_names` must be a constexpr function");
  constexpr auto declared = enumerator_names(Enum{}).all;
  std::array<enum_table::entry, declared.size()> all{};
  for (std::size_t i = 0; i < all.size(); ++i)
    all[i] = {detail::enum_bits(declared[i].value), declared[i].name};
  return all;
}

template <named_enum Enum>
struct checked_enum {
  static constexpr auto entries = declared_entries<Enum>();
  static_assert(are_distinct(entries, &enum_table::entry::name),
                "coppice: `enumerator_names` lists a name twice: give each value its own name");
  static_assert(are_distinct(entries, &enum_table::entry::bits),
                "coppice: `enumerator_names` lists a value twice: give each value one name");
  static_assert(std::all_of(entries.begin(), entries.end(), is_valid_enumerator),
                "coppice: a name in `enumerator_names` is empty or looks like a number, which JSON "
                "would take for another value: use a word");

  using limits = std::numeric_limits<portable_integer<std::underlying_type_t<Enum>>>;
  static constexpr enum_table table{entries, limits::min(), limits::max()};
};

}  // namespace coppice::detail
