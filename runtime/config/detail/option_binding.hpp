// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <concepts>
#include <cstdint>
#include <limits>
#include <string>
#include <type_traits>
#include <variant>
#include <vector>

/// The variable of a program's option with its type erased, so that the library can parse its
/// value.
namespace coppice::detail {

/// Integers are widened, and a duration is its count.
using option_value =
    std::variant<bool, std::int64_t, std::uint64_t, float, double, long double, std::string>;

/// A fraction of seconds.
struct option_period {
  std::uint64_t num = 0, den = 1;
};

/// The variants have no initialisers, which g++ would instantiate in every program.
struct option_binding {
  /// The bounds of a number. Every value of the option has the same alternative as these.
  option_value least, most;
  option_period period{};  ///< zero unless the values are durations
  bool is_list = false;
  std::vector<option_value> defaults;
  void* variable = nullptr;
  /// The values must be within the bounds, and there must be exactly one unless it is a list.
  void (*assign)(void* variable, const std::vector<option_value>& values) = nullptr;
};

template <class T>
concept option_number =
    (std::is_integral_v<T> && sizeof(T) <= sizeof(std::int64_t) &&
     std::is_same_v<T, std::remove_cv_t<T>>) ||
    std::is_same_v<T, float> || std::is_same_v<T, double> || std::is_same_v<T, long double>;

/// Converts one value to and from its alternative in `option_value`.
template <class T>
struct option_traits {};

template <option_number T>
struct option_traits<T> {
  using element = T;
  using erased =
      std::conditional_t<std::is_floating_point_v<T> || std::is_same_v<T, bool>, T,
                         std::conditional_t<std::is_signed_v<T>, std::int64_t, std::uint64_t>>;
  static constexpr option_period period{};
  static T least() { return std::numeric_limits<T>::lowest(); }
  static T most() { return (std::numeric_limits<T>::max)(); }
  static option_value to_value(T from) { return static_cast<erased>(from); }
  static T from_value(const option_value& from) { return static_cast<T>(std::get<erased>(from)); }
};

template <option_number Rep, class Period>
struct option_traits<std::chrono::duration<Rep, Period>> {
  using element = std::chrono::duration<Rep, Period>;
  static constexpr option_period period{Period::num, Period::den};
  static element least() { return element::zero(); }
  static element most() { return (element::max)(); }
  static option_value to_value(element from) { return option_traits<Rep>::to_value(from.count()); }
  static element from_value(const option_value& from) {
    return element{option_traits<Rep>::from_value(from)};
  }
};

/// A template, so that only a program that uses it instantiates the variant's members.
template <std::same_as<std::string> T>
struct option_traits<T> {
  using element = T;
  static constexpr option_period period{};
  static element least() { return {}; }
  static element most() { return {}; }
  static option_value to_value(const element& from) { return from; }
  static element from_value(const option_value& from) { return std::get<element>(from); }
};

template <class T>
using option_element = typename option_traits<T>::element;

template <class T>
  requires std::is_same_v<T, option_element<T>>
struct option_traits<std::vector<T>> : option_traits<T> {};

/// A number, a `bool`, a duration, a string, or a vector of one of these.
template <class T>
concept option_variable = requires { typename option_element<T>; };

template <option_variable T>
option_binding bind_option(T& variable, const option_element<T>& least = option_traits<T>::least(),
                           const option_element<T>& most = option_traits<T>::most()) {
  using traits = option_traits<T>;
  option_binding bound{
      traits::to_value(least), traits::to_value(most), traits::period, false, {}, &variable};
  if constexpr (std::is_same_v<T, option_element<T>>) {
    bound.defaults.push_back(traits::to_value(variable));
    bound.assign = [](void* to, const std::vector<option_value>& values) {
      *static_cast<T*>(to) = traits::from_value(values.front());
    };
  } else {
    bound.is_list = true;
    for (auto&& each : variable) bound.defaults.push_back(traits::to_value(each));
    bound.assign = [](void* to, const std::vector<option_value>& values) {
      T& list = *static_cast<T*>(to);
      list.clear();
      for (const option_value& each : values) list.push_back(traits::from_value(each));
    };
  }
  return bound;
}

}  // namespace coppice::detail
