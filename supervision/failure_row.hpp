// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/exit_reason.hpp>
#include <coppice/actors/retry.hpp>

#include <chrono>
#include <cstdint>

namespace coppice::detail {

/// The consecutive failures of one child with a backoff, and its state since the last one.
struct failure_row {
  std::uint32_t length = 0;
  bool parked = false;  ///< its attempts are exhausted, and it has not run since
  bool away = false;  ///< it awaits a restart, is parked, or is being restarted
  bool has_served = false;  ///< the last incarnation got a message, or ran for a second
  std::chrono::milliseconds since{0};  ///< when it became unavailable
  std::chrono::milliseconds next{0};  ///< when its next start is due
  std::uint64_t handled = 0;  ///< events of all its incarnations, at the last end

  /// An incarnation has ended after running for `up`. One that did useful work resets the failure
  /// count. The event that it was handling when it ended by itself does not count as work, because
  /// it may have caused the failure.
  void ended(const retry_options& b, std::chrono::milliseconds up, const exit_reason& why,
             std::uint64_t handled_in_all) noexcept {
    const std::uint64_t more = handled_in_all - handled;
    const std::uint64_t suspected = why.what() == exit_reason::kind::killed ? 0 : 1;
    handled = handled_in_all;
    has_served = more > 0 || up >= std::chrono::seconds{1};
    if (more > suspected || up >= b.max_delay) length = 0;
  }
  /// Counts a failure. False: it exceeds the limit.
  bool add(const retry_options& b) noexcept { return ++length <= b.max_attempts; }
  void waits(std::chrono::milliseconds now, std::chrono::milliseconds pause) noexcept {
    if (!away) since = now;
    away = true;
    next = now + pause;
  }
  /// The child runs, or no further start will be attempted.
  void settled() noexcept { away = parked = false; }
};

}  // namespace coppice::detail
