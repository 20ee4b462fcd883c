// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <atomic>
#include <cstdint>
#include <optional>

namespace coppice::detail {

/// How one replica, or all replicas of another node, have answered lately. Pure. Any thread may
/// record a reply; a race loses one sample.
class reply_history {
 public:
  /// A place that is this fast is never left for a faster one.
  static constexpr tick tolerated_ms = 200;
  /// A place counts as slow if another node is this many times as fast.
  static constexpr tick slow_factor = 4;
  /// An older measurement says nothing about an idle place.
  static constexpr tick outdated_ms = 5'000;

  /// A request has been sent while no other was in flight.
  void on_busy(tick now) noexcept { progress_at_.store(now, relaxed); }
  void on_reply(tick took, bool has_failed, tick now) noexcept {
    const tick before = is_measured(now) ? latency_.load(relaxed) : took;
    latency_.store((3 * before + took) / 4, relaxed);
    progress_at_.store(now, relaxed);
    measured_until_.store(now + outdated_ms, relaxed);
    failures_.store(has_failed ? std::min(failures_.load(relaxed) + 1, failures_in_a_row) : 0,
                    relaxed);
  }

  bool is_measured(tick now) const noexcept { return now < measured_until_.load(relaxed); }
  /// The recent latency, or the time without a reply if that is longer. 0 if nothing is known.
  tick expected_wait(bool is_busy, tick now) const noexcept {
    return std::max(is_measured(now) ? latency_.load(relaxed) : 0,
                    is_busy ? now - progress_at_.load(relaxed) : 0);
  }
  bool is_failing() const noexcept { return failures_.load(relaxed) == failures_in_a_row; }

  /// `best_elsewhere`: the shortest expected wait on another node.
  static bool is_slow(tick wait, std::optional<tick> best_elsewhere) noexcept {
    return wait > tolerated_ms && best_elsewhere && wait > slow_factor * *best_elsewhere;
  }

 private:
  static constexpr auto relaxed = std::memory_order_relaxed;
  static constexpr std::uint32_t failures_in_a_row = 3;

  std::atomic<tick> latency_{0}, progress_at_{0}, measured_until_{0};
  std::atomic<std::uint32_t> failures_{0};
};

}  // namespace coppice::detail
