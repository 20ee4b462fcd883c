// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/order_hash.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <cstdint>
#include <string_view>

/// Where a message with a key goes. The results are stored, so they must never change.
namespace coppice::detail {

constexpr std::uint32_t partition_for(std::string_view key) noexcept {
  return static_cast<std::uint32_t>(route_hash(key) % queue_lanes);
}

/// `sender`: an actor's group and key, as in its record's key. The lowest bit is always set.
constexpr std::uint64_t sender_hash(std::string_view sender) noexcept {
  return route_hash(sender) | 1;
}

}  // namespace coppice::detail
