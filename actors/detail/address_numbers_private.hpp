// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

namespace coppice {
class system;
}

namespace coppice::detail {

/// Every existing address has at most this `cell::number`, and every later one has a higher one.
/// Thread-safe.
std::uint64_t last_address_number(system& home) noexcept;

}  // namespace coppice::detail
