// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/hex_private.hpp>

#include <charconv>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

/// The keys and values of rows in the store.
namespace coppice::detail {

template <class T>
T hex_in(std::string_view text) {
  T x{};
  std::from_chars(text.data(), text.data() + text.size(), x, 16);
  return x;
}

template <class T>
bool read_value(std::string_view value, T& into) {
  reader from = bounded_reader(value);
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
