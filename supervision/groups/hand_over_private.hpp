// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/assert.hpp>
#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <cstdint>

namespace coppice::detail {

/// The stages of one actor that should leave its node, and the times of its pauses. Pure.
///
///     paused <--> serving
///       |
///       v
///     ending --> transferring
///
/// During a pause, the actor gets no new message and no tick, so that it can become idle. Each
/// pause that fails doubles the next one, up to the actor's `shutdown` time, and the interval.
class hand_over {
 public:
  enum class stage : std::uint8_t { paused, serving, ending, transferring };

  static constexpr tick first_pause_ms = 100;
  /// A one-way message has no deadline that would end its wait.
  static constexpr tick longest_one_way_wait_ms = 500;
  static_assert(longest_one_way_wait_ms > first_pause_ms);

  /// It begins with a pause.
  hand_over(tick now, tick shutdown_ms)
      : longest_(std::max(shutdown_ms, first_pause_ms)), until_(now + first_pause_ms) {}

  stage now_in() const noexcept { return stage_; }
  bool is_paused() const noexcept { return stage_ == stage::paused; }
  bool is_running() const noexcept { return stage_ <= stage::serving; }
  /// The end of this pause, or the beginning of the next.
  tick next_change() const noexcept { return until_; }

  void on_time(tick now) noexcept {
    if (!is_running() || now < until_) return;
    if (!is_paused()) return pause(now);
    stage_ = stage::serving;
    length_ = 2 * std::min(length_, endless_ms);
    until_ = now + 2 * length_;
  }
  void pause(tick now) noexcept {
    if (stage_ != stage::serving) return;
    stage_ = stage::paused;
    until_ = now + std::min(length_, longest_);
  }
  /// The pause holds a message. `deadline`: zero for a one-way message.
  void on_held(tick now, tick deadline) noexcept {
    if (is_paused())
      until_ = std::min(until_, now + (deadline ? (deadline - now) / 2 : longest_one_way_wait_ms));
  }
  void on_stopped() noexcept {
    require(is_running(), "an actor was handed over twice");
    stage_ = stage::ending;
  }
  void on_transfer() noexcept {
    require(stage_ == stage::ending, "a transfer began while its actor was running");
    stage_ = stage::transferring;
  }

 private:
  static constexpr tick endless_ms = tick{1} << 40;

  stage stage_ = stage::paused;
  tick length_ = first_pause_ms;
  tick longest_, until_;
};

}  // namespace coppice::detail
