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

namespace detail {
struct retry_options;
}

/// `retry_options` with the field names of earlier releases.
struct backoff {
  /// The delay after the first failure. 1 ms to 1 h.
  std::chrono::milliseconds first{100};
  /// The maximum delay. `first` to 24 h.
  std::chrono::milliseconds most{10'000};
  /// The number of consecutive attempts that may fail; the next failure exceeds the limit. 1 to
  /// 1,000,000. With the defaults, the delays add up to 21 to 43 s.
  std::uint32_t tries = 10;

  bool operator==(const backoff&) const = default;
  constexpr operator detail::retry_options() const noexcept;
};

/// The delays and the number of retries. actors/retry.hpp declares its name in `coppice`.
struct detail::retry_options {
  /// The delay after the first failure. 1 ms to 1 h.
  std::chrono::milliseconds initial_delay{100};
  /// `initial_delay` to 24 h.
  std::chrono::milliseconds max_delay = std::chrono::seconds{10};
  /// 1 to 1,000,000. A queue makes this many attempts. A guard and a supervisor make this many
  /// after the first failure.
  std::uint32_t max_attempts = 10;

  bool operator==(const retry_options&) const = default;
  constexpr bool operator==(const backoff& other) const noexcept {
    return other == static_cast<backoff>(*this);
  }
  constexpr operator backoff() const noexcept {
    return {.first = initial_delay, .most = max_delay, .tries = max_attempts};
  }
};

constexpr backoff::operator detail::retry_options() const noexcept {
  return {.initial_delay = first, .max_delay = most, .max_attempts = tries};
}

/// In place of `retry_options`: a child restarts immediately, and a guard has no retries or no
/// breaker. No valid backoff equals it.
inline constexpr backoff no_backoff{std::chrono::milliseconds{0}, std::chrono::milliseconds{0}, 0};

/// Success, or `errc::invalid` with a message that says what to change. `whose` is the message's
/// prefix, as in `child "poller": the backoff`.
inline result<void> validate(const backoff& b, const std::string& whose) {
  constexpr std::chrono::milliseconds longest_first = std::chrono::hours{1};
  constexpr std::chrono::milliseconds longest = std::chrono::hours{24};
  constexpr std::uint32_t most_tries = 1'000'000;
  const auto ms = [](std::chrono::milliseconds time) {
    return std::to_string(time.count()) + " ms";
  };
  if (b.first < std::chrono::milliseconds{1} || b.first > longest_first)
    return error{errc::invalid, whose + " has an `initial_delay` (`first`) of " + ms(b.first) +
                                    ": choose 1 ms to " + ms(longest_first) + " (1 h)"};
  if (b.most < b.first || b.most > longest)
    return error{errc::invalid, whose + " has a `max_delay` (`most`) of " + ms(b.most) +
                                    ": choose " + ms(b.first) + " (the initial delay) to " +
                                    ms(longest) + " (24 h)"};
  if (b.tries < 1 || b.tries > most_tries)
    return error{errc::invalid, whose + " has a `max_attempts` (`tries`) of " +
                                    std::to_string(b.tries) + ": choose 1 to " +
                                    std::to_string(most_tries)};
  return {};
}

namespace detail {

/// The upper bound of `pause_after`.
constexpr std::chrono::milliseconds longest_pause_after(const backoff& b,
                                                        std::uint32_t failures) noexcept {
  std::chrono::milliseconds whole = b.first;
  for (; failures > 1 && whole < b.most; --failures) whole *= 2;
  return std::min(whole, b.most);
}

/// The delay after this many consecutive failures, counted from 1. `chance` is a random number,
/// drawn again for each delay.
constexpr std::chrono::milliseconds pause_after(const backoff& b, std::uint32_t failures,
                                                std::uint64_t chance) noexcept {
  const std::int64_t whole = longest_pause_after(b, failures).count();
  const std::int64_t half = (whole + 1) / 2;
  const auto choices = static_cast<std::uint64_t>(whole - half + 1);
  return std::chrono::milliseconds{half + static_cast<std::int64_t>(chance % choices)};
}

}  // namespace detail
}  // namespace coppice
