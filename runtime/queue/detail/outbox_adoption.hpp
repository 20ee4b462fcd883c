// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

namespace coppice::detail {

/// Decides when a partition scans for outbox rows, how many it reads, and which of them are due.
/// One scan runs at a time, and a notification during a scan causes another one. Pure: the
/// partition performs the reads and enqueues the messages. Wall times are in milliseconds since
/// 1970.
class outbox_adoption {
 public:
  struct source {
    std::string prefix{};  ///< begins the keys of the rows; empty: the partition adopts none
    std::uint32_t min_rows = 0;  ///< per scan
    std::uint32_t max_added_rows = 0;  ///< scans grow by up to this while their pages are full
    bool is_timed = false;  ///< the keys continue with the wall time at which a row is due
  };

  explicit outbox_adoption(source from) noexcept : source_(std::move(from)) {}

  /// A sender may have committed rows.
  void on_notified() noexcept;
  bool is_scan_due(tick now) const noexcept;
  /// When a scan becomes due without a notification; 0: no such time is known.
  tick next_due() const noexcept { return state_ == state::idle ? next_row_due_ : 0; }

  /// The read for a scan that is due. Its reply must be passed to `take` or `discard`. Timed rows
  /// that are due from the wall time `until` on are not read.
  store::look begin_scan(std::int64_t until);
  /// Offers the rows that are due to `adopt`, in order, until it returns false. The row that it has
  /// refused is left to the next scan.
  void take(const store::record& page, tick now, std::int64_t wall,
            const std::function<bool(const store::piece&)>& adopt);
  /// The scan is repeated.
  void discard() noexcept { state_ = state::wanted; }

 private:
  enum class state : std::uint8_t { idle, wanted, running, running_and_wanted };

  const source source_;
  state state_ = state::wanted;
  std::uint32_t added_rows_ = 0;
  tick next_row_due_ = 0;  ///< 0: none is known
};

}  // namespace coppice::detail
