// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/supervision/groups/detail/internal_limits.hpp>

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Finds periodic reminders that are more than two periods ahead. A clock that was ahead has
/// scheduled them, and they would not fire again before the true time has caught up with it.
///
/// A pass reads the keys of a group's future reminders. A key's nonce is at least the time at which
/// it was written, so only pages with a nonce in the future are read again with their values. Pure.
/// `wall` is in milliseconds since 1970.
class reminder_sweep {
 public:
  /// `prefix` begins the keys of the group's reminders.
  explicit reminder_sweep(std::string prefix, const internal_limits& limits = {})
      : prefix_(std::move(prefix)),
        page_rows_(limits.background_rows),
        longest_pause_(std::min(tick{600'000}, limits.background_interval_ms)) {}

  /// The read that is due. Its reply must be passed to `take` or `discard`.
  std::optional<store::look> question(tick now, std::int64_t wall);
  /// Returns the rows to adopt.
  std::vector<store::piece> take(const store::record& page, tick now, std::int64_t wall);
  /// The same read is repeated.
  void discard() noexcept { is_reading_ = false; }
  /// When to call `question` again; 0: a read is in flight.
  tick next_read() const noexcept { return is_reading_ ? 0 : next_read_; }

 private:
  static constexpr tick shortest_pause = 1'000;

  const std::string prefix_;
  const std::uint32_t page_rows_;
  const tick longest_pause_;
  std::string cursor_;  ///< empty: the next read begins a pass
  bool is_reading_ = false, reads_values_ = false, has_found_ = false;
  tick next_read_ = 0, pause_ = longest_pause_;  ///< between two passes
  std::int64_t clock_offset_ = 0;  ///< of the wall clock from the monotonic one
};

}  // namespace coppice::detail
