// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/ordered_bytes.hpp>

#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <bit>
#include <cmath>

namespace coppice::detail {

namespace {

std::string tagged_bits(char tag, std::uint64_t bits) {
  std::string bytes(ordered_integer_bytes, tag);
  for (std::size_t i = bytes.size(); --i > 0; bits >>= 8) bytes[i] = static_cast<char>(bits);
  return bytes;
}

}  // namespace

std::string ordered_integer(bool is_negative, std::uint64_t bits) {
  return tagged_bits(is_negative ? 'n' : 'p', bits);
}

std::uint64_t ordered_bits(std::string_view encoded) noexcept {
  std::uint64_t bits = 0;
  encoded.remove_prefix(encoded.size() - std::min(encoded.size(), sizeof bits));
  for (const char c : encoded) bits = bits << 8 | static_cast<unsigned char>(c);
  return bits;
}

std::string ordered_real(double x) {
  constexpr std::uint64_t sign = std::uint64_t{1} << 63;
  if (std::isnan(x)) return tagged_bits('r', UINT64_MAX);
  const auto bits = std::bit_cast<std::uint64_t>(x);
  return tagged_bits('r', x < 0 ? ~bits : bits | sign);
}

std::string ordered_text(std::string_view text) {
  constexpr std::size_t longest = 256;
  std::string bytes = "s";
  for (const char c : text) {
    if (bytes.size() > longest) return bytes + '\0' + tagged_bits('\1', route_hash(text));
    bytes += c;
    if (c == '\0') bytes += '\xff';
  }
  return bytes.append(2, '\0');
}

}  // namespace coppice::detail
