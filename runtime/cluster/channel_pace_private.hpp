// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <cstdint>

/// Decides which members a channel waits for. Pure.
namespace coppice::detail {

/// Tells a slow member from one whose thread the operating system has paused once.
class member_speed {
 public:
  /// `ms`: the time that the member took for it.
  void on_event(tick ms) noexcept {
    const tick used_us = std::min(ms * 1'000, tolerance_us);
    excess_us_ = std::clamp<tick>(excess_us_ + used_us - us_per_event, 0, 2 * tolerance_us);
  }
  bool is_slow() const noexcept { return excess_us_ > tolerance_us; }

 private:
  static constexpr tick us_per_event = 250, tolerance_us = 100'000;
  tick excess_us_ = 0;
};

/// A member right after the channel has sent it an event.
struct member_lag {
  std::uint32_t events = 0;  ///< of the channel, in its mailbox
  std::uint64_t handled = 0;  ///< messages, over its life
  bool is_queued = false;  ///< it waits for a worker
  bool is_near_loss = false;  ///< its mailbox or the node's memory is filling up
};

class member_pace {
 public:
  /// Half a slice, so that a member catches up if the channel waits once in so many events.
  static constexpr std::uint32_t window = 32;

  /// Whether the channel pauses until the member has had a worker.
  bool must_wait(const member_lag& now) noexcept {
    since_wait_ = std::min(since_wait_ + 1, window);
    if (now.handled != handled_) waits_in_vain_ = 0;
    handled_ = now.handled;
    // A member that is not queued may be blocked, so only a loss is worth that risk.
    const bool waits = now.is_near_loss
                           ? now.is_queued || waits_in_vain_ < max_waits_in_vain
                           : now.is_queued && now.events >= window && since_wait_ == window;
    if (!waits) return false;
    since_wait_ = 0;
    waits_in_vain_ = std::min(waits_in_vain_ + 1, max_waits_in_vain);
    return true;
  }

 private:
  /// A member that has handled nothing after so many waits is suspended.
  static constexpr std::uint32_t max_waits_in_vain = 3;
  std::uint64_t handled_ = 0;
  std::uint32_t since_wait_ = window, waits_in_vain_ = 0;
};

}  // namespace coppice::detail
