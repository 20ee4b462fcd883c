// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <string>

namespace coppice::detail {

enum class hex_case : std::uint8_t { lower, upper };

/// Appends the lowest `digits` hexadecimal digits of `x`, at most 16. Leading zeros are kept, so
/// texts of one width sort in numerical order.
inline void append_hex(std::string& to, std::uint64_t x, int digits,
                       hex_case letters = hex_case::lower) {
  const char* const all = letters == hex_case::lower ? "0123456789abcdef" : "0123456789ABCDEF";
  for (int shift = 4 * (digits - 1); shift >= 0; shift -= 4) to += all[x >> shift & 15];
}

}  // namespace coppice::detail
