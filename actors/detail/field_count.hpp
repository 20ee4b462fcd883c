// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <type_traits>
#include <utility>

/// Counts an aggregate's fields as the largest number of values that can initialise it. The work
/// depends on that number, and never on the aggregate's size.
namespace coppice::detail {

/// Each element of a C array takes a value of its own, so the search needs a limit.
inline constexpr std::size_t max_counted_fields = 200;

// The conversions are never called. They are defined for fields whose types have no linkage.
/// It prefers a new value to a copy, because `std::vector` claims to be copyable whatever its
/// elements are. With g++, it cannot initialise an rvalue reference.
struct moved_or_referenced_field {
  template <class T>
  operator T() const&& noexcept {
    __builtin_trap();
  }
  template <class T>
  operator T&() const& noexcept {
    __builtin_trap();
  }
};
struct moved_field {
  template <class T>
  operator T() const&& noexcept {
    __builtin_trap();
  }
};
template <class Value, std::size_t>
using value_at = Value;

template <class T, class Value, std::size_t... Index>
constexpr bool takes_each(std::index_sequence<Index...>) {
  return requires { T{value_at<Value, Index>{}...}; };
}
/// Holds from the last field that cannot be omitted up to the last field.
template <class T, std::size_t Count>
inline constexpr bool takes_values = takes_each<
    T, std::conditional_t<std::is_copy_constructible_v<T>, moved_or_referenced_field, moved_field>>(
    std::make_index_sequence<Count>{});

/// `T` takes `Taken` values, and the result is below `Limit`. It bisects, but tries small counts
/// first, because they are common and cheap.
template <class T, std::size_t Taken, std::size_t Limit>
constexpr std::size_t most_values() {
  constexpr std::size_t middle = (Taken + Limit) / 2, doubled = 2 * Taken + 4;
  constexpr std::size_t next = doubled < middle ? doubled : middle;
  if constexpr (next == Taken) return Taken;
  else if constexpr (takes_values<T, next>) return most_values<T, next, Limit>();
  else return most_values<T, Taken, next>();
}

template <class T, std::size_t From = 0>
constexpr std::size_t count_fields() {
  if constexpr (From > max_counted_fields) return From;
  else if constexpr (takes_values<T, From>) return most_values<T, From, max_counted_fields + 2>();
  else return count_fields<T, From + 1>();
}

/// Exceeds `max_counted_fields` if there are more, or if they cannot be counted.
template <class T>
inline constexpr std::size_t field_count = count_fields<T>();

}  // namespace coppice::detail
