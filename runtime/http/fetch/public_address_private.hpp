// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <span>

namespace coppice::http {

/// Whether an IP address (4 or 16 bytes, in network order) is public: not private, loopback,
/// link-local, for testing, a tunnel to one of these, or multicast. Follows IANA's special-purpose
/// address registries.
bool is_public_address(std::span<const std::uint8_t> address) noexcept;

}  // namespace coppice::http
