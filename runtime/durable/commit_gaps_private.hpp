// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>

namespace coppice::detail {

/// Lets both owners of a key progress. Pure.
///
/// After a conflict, an actor has to load the record, run a handler and commit, all without another
/// write in between. An owner that commits back to back would win every time, and never notice its
/// rival. It therefore delays a write now and then, for long enough that the rival can commit.
class commit_gaps {
 public:
  static constexpr tick shortest_gap_ms = 10, longest_gap_per_round_trip_ms = 100;
  /// The time between two gaps, in gaps. It grows by one with each gap, while no rival uses them.
  static constexpr tick first_spacing = 2, last_spacing = 16;
  static constexpr tick longest_interval_ms = 2'000;

  /// `round_trips`: how many the actor needs from its start to its first commit.
  commit_gaps(int round_trips, tick now) noexcept
      : round_trips_(round_trips), busy_since_(now), written_at_(now) {}

  void on_turn(tick took) noexcept { turn_ms_ = recent_maximum(turn_ms_, took); }
  void on_written(tick sent_at, tick now) noexcept {
    round_trip_ms_ = recent_maximum(round_trip_ms_, now - sent_at);
    written_at_ = now;
  }
  /// A write is due. Returns for how long it has to wait.
  tick delay_of_write(tick now) noexcept {
    // The rival's attempt that is under way fails first, so the gap has to fit two.
    const double attempt_ms = round_trips_ * round_trip_ms_ + turn_ms_;
    const tick gap = std::clamp(static_cast<tick>(2 * attempt_ms), shortest_gap_ms,
                                round_trips_ * longest_gap_per_round_trip_ms);
    const tick left = written_at_ + gap - now;
    if (left <= 0) busy_since_ = now;
    if (now - busy_since_ < std::min(spacing_ * gap, longest_interval_ms)) return 0;
    spacing_ = std::min(spacing_ + 1, last_spacing);
    busy_since_ = now + left;
    return left;
  }

 private:
  static double recent_maximum(double before, tick sample) noexcept {
    constexpr double decay = 0.95;
    return std::max(decay * before, static_cast<double>(sample));
  }

  const int round_trips_;
  tick busy_since_, written_at_;
  double round_trip_ms_ = 0, turn_ms_ = 0;
  tick spacing_ = first_spacing;
};

}  // namespace coppice::detail
