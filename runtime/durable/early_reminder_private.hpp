// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>

/// The error with which an actor returns a reminder that is early by its own clock. The inbox reads
/// the remaining time from it. Sent between nodes: the prefix must not change.
namespace coppice::detail {

inline constexpr std::string_view early_reminder_prefix = "the reminder is not due for another ";

inline std::string early_reminder_text(std::int64_t remaining_ms, const std::string& node) {
  return std::string{early_reminder_prefix} + std::to_string(remaining_ms) +
         " ms by the clock of node " + node;
}

/// In milliseconds. 0: `text` is another error, or comes from an earlier release.
inline std::int64_t time_until_reminder(std::string_view text) {
  std::int64_t remaining = 0;
  if (const std::size_t at = text.find(early_reminder_prefix); at != std::string_view::npos)
    std::from_chars(text.data() + at + early_reminder_prefix.size(), text.data() + text.size(),
                    remaining);
  return remaining;
}

}  // namespace coppice::detail
