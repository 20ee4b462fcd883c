// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Retries with exponential backoff: three parameters, the same wherever something is retried.
///
///     shop.add<poller>({.id = "poller", .backoff = {}});                      // the defaults
///     shop.add<poller>({.id = "poller", .backoff = {.initial_delay = 1s, .max_attempts = 50}});
///
/// Each delay is twice the previous one, up to `max_delay`. Jitter then shortens it by up to half,
/// so that things that failed together do not retry together.

#include <coppice/actors/result.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>

namespace coppice {

/// The delays and the number of retries.
struct retry_options {
  /// The delay after the first failure. 1 ms to 1 h.
  std::chrono::milliseconds initial_delay{100};
  /// `initial_delay` to 24 h.
  std::chrono::milliseconds max_delay = std::chrono::seconds{10};
  /// 1 to 1,000,000. A queue makes this many attempts. A guard and a supervisor make this many
  /// after the first failure. With the defaults, the delays add up to 21 to 43 s.
  std::uint32_t max_attempts = 10;

  bool operator==(const retry_options&) const = default;
};

/// In place of `retry_options`: a child restarts immediately, and a guard has no retries or no
/// breaker. No valid backoff equals it.
inline constexpr retry_options no_backoff{std::chrono::milliseconds{0},
                                          std::chrono::milliseconds{0}, 0};

/// Success, or `errc::invalid` with a message that says what to change. `whose` is the message's
/// prefix, as in `child "poller": the backoff`.
inline result<void> validate(const retry_options& b, const std::string& whose) {
  constexpr std::chrono::milliseconds longest_first = std::chrono::hours{1};
  constexpr std::chrono::milliseconds longest = std::chrono::hours{24};
  constexpr std::uint32_t most_tries = 1'000'000;
  const auto ms = [](std::chrono::milliseconds time) {
    return std::to_string(time.count()) + " ms";
  };
  if (b.initial_delay < std::chrono::milliseconds{1} || b.initial_delay > longest_first)
    return error{errc::invalid, whose + " has an `initial_delay` of " + ms(b.initial_delay) +
                                    ": choose 1 ms to " + ms(longest_first) + " (1 h)"};
  if (b.max_delay < b.initial_delay || b.max_delay > longest)
    return error{errc::invalid, whose + " has a `max_delay` of " + ms(b.max_delay) + ": choose " +
                                    ms(b.initial_delay) + " (the initial delay) to " + ms(longest) +
                                    " (24 h)"};
  if (b.max_attempts < 1 || b.max_attempts > most_tries)
    return error{errc::invalid, whose + " has a `max_attempts` of " +
                                    std::to_string(b.max_attempts) + ": choose 1 to " +
                                    std::to_string(most_tries)};
  return {};
}

namespace detail {

/// The upper bound of `pause_after`.
constexpr std::chrono::milliseconds longest_pause_after(const retry_options& b,
                                                        std::uint32_t failures) noexcept {
  std::chrono::milliseconds whole = b.initial_delay;
  for (; failures > 1 && whole < b.max_delay; --failures) whole *= 2;
  return std::min(whole, b.max_delay);
}

/// The delay after this many consecutive failures, counted from 1. `chance` is a random number,
/// drawn again for each delay.
constexpr std::chrono::milliseconds pause_after(const retry_options& b, std::uint32_t failures,
                                                std::uint64_t chance) noexcept {
  const std::int64_t whole = longest_pause_after(b, failures).count();
  const std::int64_t half = (whole + 1) / 2;
  const auto choices = static_cast<std::uint64_t>(whole - half + 1);
  return std::chrono::milliseconds{half + static_cast<std::int64_t>(chance % choices)};
}

}  // namespace detail
}  // namespace coppice
