// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>

namespace coppice::detail {

/// Admits a fixed number of items per second and counts the others. Pure: time is passed in.
class rate_limit {
 public:
  explicit rate_limit(std::uint32_t per_second) noexcept : per_second_(per_second) {}

  /// Empty if this item is suppressed; otherwise the number suppressed before it.
  /// `already_left_out` items were dropped upstream, and are included in the count.
  std::optional<std::uint64_t> admit(std::chrono::milliseconds now,
                                     std::uint64_t already_left_out = 0) noexcept {
    left_out_ += already_left_out;
    if (now - window_ >= std::chrono::seconds{1}) {
      window_ = now;
      in_window_ = 0;
    }
    if (in_window_ == per_second_) {
      ++left_out_;
      return std::nullopt;
    }
    ++in_window_;
    return take_left_out();
  }

  /// Counts items dropped upstream; the next admitted item reports them.
  void leave_out(std::uint64_t count) noexcept { left_out_ += count; }

  /// Returns the number of items suppressed since the last report, and resets it.
  std::uint64_t take_left_out() noexcept { return std::exchange(left_out_, 0); }

 private:
  std::uint32_t per_second_;
  std::uint32_t in_window_ = 0;
  std::uint64_t left_out_ = 0;
  std::chrono::milliseconds window_{-1'000};
};

}  // namespace coppice::detail
