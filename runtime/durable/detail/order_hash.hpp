// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <cstdint>
#include <string_view>

namespace coppice::detail {

/// Messages with the same hash are delivered in order. Never 0, which means that a message has
/// no key. The result is stored, so it must never change.
constexpr std::uint32_t order_hash(std::string_view key) noexcept {
  return static_cast<std::uint32_t>(route_hash(key) >> 32) | 1;
}

}  // namespace coppice::detail
