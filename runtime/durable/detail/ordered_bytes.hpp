// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/portable_integer.hpp>

#include <concepts>
#include <cstdint>
#include <string>
#include <string_view>

/// Encodings that sort bytewise as their values do, for the keys of rows. The first byte gives the
/// kind of the value, and no encoding is a prefix of another. Stored.
namespace coppice::detail {

inline constexpr std::size_t ordered_integer_bytes = 9;

/// The encoding does not depend on the integer's type.
std::string ordered_integer(bool is_negative, std::uint64_t bits);
template <std::integral T>
std::string ordered_integer(T x) {
  if constexpr (std::signed_integral<portable_integer<T>>) {
    const std::int64_t number{portable_number(x)};
    return ordered_integer(number < 0, static_cast<std::uint64_t>(number));
  } else {
    return ordered_integer(false, x);
  }
}
/// Of the integer with which `encoded` ends, in two's complement.
std::uint64_t ordered_bits(std::string_view encoded) noexcept;
inline bool is_ordered_negative(std::string_view encoded) noexcept {
  return encoded.starts_with('n');
}
/// NaN sorts last, and both zeros are equal.
std::string ordered_real(double x);
/// Text beyond 256 bytes is represented by a hash.
std::string ordered_text(std::string_view text);

}  // namespace coppice::detail
