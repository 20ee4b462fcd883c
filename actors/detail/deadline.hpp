// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>

/// An unlimited wait is written as the maximum duration. Adding that to a clock's time would
/// overflow and put the deadline in the past.
namespace coppice::detail {

/// The longest wait. A century of nanoseconds fits three times into a clock's 64 bits.
inline constexpr std::chrono::milliseconds longest_wait = std::chrono::hours{24} * 36'525;

constexpr std::chrono::milliseconds bounded_wait(std::chrono::milliseconds wait) noexcept {
  return std::min(wait, longest_wait);
}

/// The time point `wait` from now. Equals `now() + wait` for any realistic wait.
inline std::chrono::steady_clock::time_point time_after(std::chrono::milliseconds wait) noexcept {
  return std::chrono::steady_clock::now() + bounded_wait(wait);
}

}  // namespace coppice::detail
