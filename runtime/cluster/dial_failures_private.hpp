// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <optional>
#include <string>
#include <string_view>

namespace coppice::detail {

/// Decides which of the consecutive failures to connect to one peer are logged. Pure.
class dial_failures {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  /// A peer that is starting refuses connections for about this long. It is also the shortest time
  /// between two records.
  static constexpr std::chrono::seconds grace{5};
  static constexpr std::chrono::minutes repeat_interval{5};

  /// True: log it. `is_refused`: the peer's machine has answered that nothing listens.
  bool add(bool is_refused, std::string_view why, time_point now) {
    if (!since_) since_ = now;
    const bool is_due = logged_.empty()
                            ? !is_refused || now - *since_ >= grace
                            : now - *since_ >= (why == logged_ ? repeat_interval : grace);
    if (!is_due) return false;
    since_ = now;
    logged_ = why;
    return true;
  }

 private:
  std::optional<time_point> since_;  ///< the last record, or else the first failure
  std::string logged_;
};

}  // namespace coppice::detail
