// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/store_keys_private.hpp>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

/// The stored subscriptions of topics: one record each, `u/<topic>/<queue>`.
namespace coppice::detail {

/// Stored: fields are appended.
struct subscription_record {
  std::uint64_t most = 0;  ///< of its queue
  std::int64_t since = 0;  ///< when it was first stored, in milliseconds since 1970
};

inline constexpr std::string_view subscription_root = "u/";
inline constexpr std::size_t max_subscriptions = 100;
/// A topic's partition uses its list of subscriptions for this long before it reads it again.
inline constexpr std::int64_t subscription_cache_ms = 1'000;

inline std::string subscription_key(std::string_view topic, std::string_view queue) {
  return std::string{subscription_root} + key_segment(topic) + '/' + key_segment(queue);
}

}  // namespace coppice::detail
