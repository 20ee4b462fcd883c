// SPDX-License-Identifier: BSD-3-Clause
// What devices send and receive. A packet is one TCP frame: a byte for its kind, a big-endian
// 32-bit number, and text.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace gateway {

enum class kind : char { hello = 1, welcome, reading, stored, command, applied, notice, goodbye };

struct packet {
  kind what{};
  std::uint32_t number = 0;
  std::string text{};
};

inline std::string encode(const packet& p) {
  std::string bytes{static_cast<char>(p.what)};
  for (int shift = 24; shift >= 0; shift -= 8) bytes += static_cast<char>(p.number >> shift);
  return bytes + p.text;
}

inline std::optional<packet> decode(std::string_view bytes) {
  if (bytes.size() < 5) return std::nullopt;
  packet p{static_cast<kind>(bytes[0]), 0, std::string{bytes.substr(5)}};
  for (const char byte : bytes.substr(1, 4))
    p.number = p.number << 8 | static_cast<unsigned char>(byte);
  return p;
}

}  // namespace gateway
