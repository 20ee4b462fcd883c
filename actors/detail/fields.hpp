// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <type_traits>
#include <utility>

#include <coppice/actors/detail/field_count.hpp>
#include <coppice/actors/detail/many_fields.hpp>

/// The fields of an aggregate, and checks for what cannot be decomposed, so that the error message
/// is ours.
namespace coppice::detail {

template <class... Ts>
struct types {};

/// Calls `f` once, with all fields as its arguments. Bit-fields are allowed if `x` is const. Up to
/// twelve are bound here, which saves an instantiation.
template <class T, class F>
[[gnu::always_inline]] constexpr decltype(auto) with_fields([[maybe_unused]] T& x, F f) {
  constexpr std::size_t n = field_count<std::remove_const_t<T>>;
  if constexpr (n == 0) {
    return f();
  } else if constexpr (n == 1) {
    auto& [a] = x;
    return f(a);
  } else if constexpr (n == 2) {
    auto& [a, b] = x;
    return f(a, b);
  } else if constexpr (n == 3) {
    auto& [a, b, c] = x;
    return f(a, b, c);
  } else if constexpr (n == 4) {
    auto& [a, b, c, d] = x;
    return f(a, b, c, d);
  } else if constexpr (n == 5) {
    auto& [a, b, c, d, e] = x;
    return f(a, b, c, d, e);
  } else if constexpr (n == 6) {
    auto& [a, b, c, d, e, g] = x;
    return f(a, b, c, d, e, g);
  } else if constexpr (n == 7) {
    auto& [a, b, c, d, e, g, h] = x;
    return f(a, b, c, d, e, g, h);
  } else if constexpr (n == 8) {
    auto& [a, b, c, d, e, g, h, i] = x;
    return f(a, b, c, d, e, g, h, i);
  } else if constexpr (n == 9) {
    auto& [a, b, c, d, e, g, h, i, j] = x;
    return f(a, b, c, d, e, g, h, i, j);
  } else if constexpr (n == 10) {
    auto& [a, b, c, d, e, g, h, i, j, k] = x;
    return f(a, b, c, d, e, g, h, i, j, k);
  } else if constexpr (n == 11) {
    auto& [a, b, c, d, e, g, h, i, j, k, l] = x;
    return f(a, b, c, d, e, g, h, i, j, k, l);
  } else if constexpr (n == 12) {
    auto& [a, b, c, d, e, g, h, i, j, k, l, m] = x;
    return f(a, b, c, d, e, g, h, i, j, k, l, m);
  } else {
    return many_fields<n>::apply(x, f);
  }
}

template <std::size_t Index>
struct pick_argument {
  template <class First, class... Rest>
  constexpr auto& operator()([[maybe_unused]] First& first,
                             [[maybe_unused]] Rest&... rest) const noexcept {
    if constexpr (Index == 0) return first;
    else return pick_argument<Index - 1>{}(rest...);
  }
};
template <std::size_t Index, class T>
constexpr auto& field_at(T& x) noexcept {
  return with_fields(x, pick_argument<Index>{});
}

struct list_types {
  template <class... Fs>
  constexpr types<Fs...> operator()(Fs&...) const noexcept {
    return {};
  }
};
template <class T>
using field_types = decltype(with_fields(std::declval<T&>(), list_types{}));

template <class E>
struct any_base_of {
  template <class B>
    requires(std::is_base_of_v<B, E> && !std::is_same_v<B, E>)
  operator B() const;
};
struct stranger {};
/// A first field that takes anything, a `std::any` say, is no base.
template <class E>
concept has_base = requires { E{any_base_of<E>{}}; } && !requires { E{stranger{}}; };

struct any_value {
  /// Never called. clang needs a definition if a field is an optional of a type without linkage.
  template <class T>
  operator T() const {
    __builtin_trap();
  }
};
template <std::size_t>
using any_at = any_value;

/// Whether two values in braces can stand behind those `Before`, with `After` more to come. Only
/// a C array takes them where no further value fits in for each of its other elements.
template <class E, std::size_t... Before, std::size_t... After>
constexpr bool takes_pair(std::index_sequence<Before...>, std::index_sequence<After...>) {
  return requires { E{any_at<Before>{}..., {any_value{}, any_value{}}, any_at<After>{}...}; };
}
template <class E, std::size_t... Before, std::size_t... After>
constexpr bool starts_array(std::index_sequence<Before...> before,
                            std::index_sequence<After...> after) {
  // Empty braces come first, because a container would copy a pair from its initialiser list.
  if constexpr (requires { E{any_at<Before>{}..., {}, any_at<After>{}...}; }) return false;
  else return takes_pair<E>(before, std::index_sequence<>{}) && !takes_pair<E>(before, after);
}
template <class E, std::size_t... Index>
constexpr bool no_arrays(std::index_sequence<Index...>) {
  // Values in parentheses never initialise the elements of an array. This one test settles most
  // types, on compilers that accept parentheses for aggregates.
  if constexpr (requires { E(any_at<Index>{}...); }) return true;
  else
    return (!starts_array<E>(std::make_index_sequence<Index>{},
                             std::make_index_sequence<sizeof...(Index) - Index - 1>{}) &&
            ...);
}

template <class... Fs>
constexpr bool no_pointers(types<Fs...>) {
  return (!std::is_pointer_v<Fs> && ...);
}

}  // namespace coppice::detail
