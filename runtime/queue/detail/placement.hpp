// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/requests.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <cstdint>
#include <string_view>

/// Where a message with a key goes. The results are stored, so they must never change.
namespace coppice::detail {

constexpr std::uint32_t partition_for(std::string_view key) noexcept {
  return static_cast<std::uint32_t>(route_hash(key) % queue_lanes);
}

/// Messages with the same hash are delivered in order. Never `partition_schedule::no_key`.
constexpr std::uint32_t order_hash(std::string_view key) noexcept {
  return static_cast<std::uint32_t>(route_hash(key) >> 32) | 1;
}

}  // namespace coppice::detail
