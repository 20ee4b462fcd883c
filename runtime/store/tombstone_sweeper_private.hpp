// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/database_private.hpp>
#include <coppice/runtime/store/pacing_private.hpp>
#include <coppice/supervision/groups/detail/fault_switches.hpp>

#include <chrono>
#include <cstdint>
#include <optional>

namespace coppice::store {

/// Expires tombstones without trusting a wall clock, which may be far ahead or jump.
///
/// The record `store/tombstones` holds a version, and for how long the store has been in use since
/// all versions were below it. That time is measured by monotonic clocks and adds up over restarts.
/// After a day, the tombstones below the version may be deleted, and the next day begins. Several
/// nodes may sweep one store: a node adds only time during which the record did not change.
class tombstone_sweeper {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  static constexpr const char* key = "store/tombstones";

  tombstone_sweeper() = default;
  explicit tombstone_sweeper(detail::fault_switches rules) noexcept : rules_(rules) {}

  /// Sweeps if that is due, and returns whether it was. The next sweep makes up for a failure.
  /// `clock` is read again at the end of a page; without it, no time passes.
  bool run(database& store, time_point now, time_point (*clock)() = nullptr);
  /// Whether further pages remain, so that `run` should be called every few milliseconds.
  bool is_deleting() const noexcept { return expired_below_ != 0; }

 private:
  std::uint64_t update_age(database& store, time_point now);

  detail::fault_switches rules_;
  time_point next_sweep_{};
  std::uint64_t expired_below_ = 0;  ///< of the pages that remain
  time_point next_page_{}, deleting_since_{};
  pacing::page_size size_{8, 1'000};
  pacing::time_share share_;
  std::uint64_t version_ = 0;  ///< of the record
  std::optional<time_point> unchanged_since_;
};

}  // namespace coppice::store
