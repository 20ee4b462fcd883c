// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

/// The keys and values of rows in the store.
namespace coppice::detail {

/// Appends a number with a fixed width, so that keys sort in numerical order.
inline void append_hex(std::string& to, std::uint64_t x, int digits) {
  constexpr char all[] = "0123456789abcdef";
  for (int shift = 4 * (digits - 1); shift >= 0; shift -= 4) to += all[x >> shift & 15];
}

template <class T>
T hex_in(std::string_view text) {
  T x{};
  std::from_chars(text.data(), text.data() + text.size(), x, 16);
  return x;
}

template <class T>
bool read_value(std::string_view value, T& into) {
  reader from{std::as_bytes(std::span{value}), value.size() * 64 + 65'536};
  return decode(from, into);
}

template <class T>
std::string row_value(const T& what) {
  std::vector<std::byte> bytes;
  writer to{bytes};
  encode(to, what);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

inline std::int64_t ms_of(std::uint32_t seconds) { return std::int64_t{seconds} * 1'000; }
inline std::uint32_t seconds_of(std::int64_t ms) { return static_cast<std::uint32_t>(ms / 1'000); }

}  // namespace coppice::detail
