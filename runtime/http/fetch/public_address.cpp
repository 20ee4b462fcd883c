// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/fetch/public_address_private.hpp>

#include <algorithm>
#include <array>
#include <cstddef>

namespace coppice::http {

namespace {

/// An address prefix of length `bits`.
template <std::size_t Bytes>
struct network {
  std::array<std::uint8_t, Bytes> first;
  unsigned bits;

  constexpr bool has(std::span<const std::uint8_t> address) const noexcept {
    for (unsigned i = 0; i < bits; i += 8) {
      const unsigned left = bits - i;
      const auto mask = static_cast<std::uint8_t>(left >= 8 ? 0xff : 0xff << (8 - left));
      if ((address[i / 8] ^ first[i / 8]) & mask) return false;
    }
    return true;
  }
};

constexpr network<4> special_v4[] = {
    {{0}, 8},  // this network
    {{10}, 8},  // private
    {{100, 64}, 10},  // carrier-grade NAT
    {{127}, 8},  // loopback
    {{168, 63, 129, 16}, 32},  // Azure's host services
    {{169, 254}, 16},  // link-local, including cloud metadata services
    {{172, 16}, 12},  // private
    {{192, 0, 0}, 24},  // IETF protocol assignments
    {{192, 0, 2}, 24},  // documentation
    {{192, 88, 99}, 24},  // 6to4 relays
    {{192, 168}, 16},  // private
    {{198, 18}, 15},  // benchmarking
    {{198, 51, 100}, 24},  // documentation
    {{203, 0, 113}, 24},  // documentation
    {{224}, 3},  // multicast and reserved
};

constexpr network<16> global_v6{{0x20}, 3};
constexpr network<16> special_v6[] = {
    {{0x20, 0x01}, 23},  // IETF protocol assignments, including Teredo
    {{0x20, 0x01, 0x0d, 0xb8}, 32},  // documentation
    {{0x20, 0x02}, 16},  // 6to4: a tunnel to an IPv4 address
    {{0x3f, 0xff}, 20},  // documentation
};

/// Networks whose addresses embed an IPv4 address in their last four bytes.
constexpr network<16> holds_v4[] = {
    {{0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff}, 96}, {{0, 0x64, 0xff, 0x9b}, 96},  // NAT64
};

template <class Networks>
bool in_any(const Networks& all, std::span<const std::uint8_t> address) noexcept {
  return std::any_of(std::begin(all), std::end(all),
                     [&](const auto& one) { return one.has(address); });
}

}  // namespace

bool is_public_address(std::span<const std::uint8_t> address) noexcept {
  if (address.size() == 4) return !in_any(special_v4, address);
  if (address.size() != 16) return false;
  if (in_any(holds_v4, address)) return is_public_address(address.last(4));
  return global_v6.has(address) && !in_any(special_v6, address);
}

}  // namespace coppice::http
