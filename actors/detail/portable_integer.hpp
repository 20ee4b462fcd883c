// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <type_traits>

/// `char` and `wchar_t` are signed on x86-64 and unsigned on arm64. Keys and JSON treat them as
/// signed on every processor.
namespace coppice::detail {

template <class T>
using portable_integer = std::conditional_t<
    std::is_same_v<std::remove_cv_t<T>, char>, signed char,
    std::conditional_t<std::is_same_v<std::remove_cv_t<T>, wchar_t>, std::int32_t, T>>;

/// The value of an integer or an enum, as an `int` or a wider type.
template <class T>
constexpr auto portable_number(T x) noexcept {
  if constexpr (std::is_enum_v<T>)
    return +static_cast<portable_integer<std::underlying_type_t<T>>>(x);
  else return +static_cast<portable_integer<T>>(x);
}

}  // namespace coppice::detail
