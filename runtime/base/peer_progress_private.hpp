// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

namespace coppice::detail {

/// What each limit on a connection's output allows in addition. An ordinary socket's send buffer
/// takes this much, and programs rely on that. Our sockets leave it in the process, where the
/// node's memory limit can count and free it.
inline constexpr std::size_t spare_output_bytes = std::size_t{4} << 20;
/// How long a closed socket's output waits for a peer that does not read. Linux itself would keep
/// it for slightly less.
inline constexpr std::chrono::minutes spare_output_time{4};

/// What is known about the receiver of a buffer. When memory is short, the last goes first.
enum class pace : std::uint8_t {
  moving,
  unmeasured,  ///< it is no peer
  unknown,  ///< it has not waited long enough to tell
  stalled
};

/// The rule for progress on TCP, HTTP, streams and WebSockets: any byte that the peer's kernel has
/// acknowledged is progress. Reading that count costs a system call, so the owner reads it only
/// while output waits, at `next_check`. Pure.
class peer_progress {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using duration = std::chrono::milliseconds;

  /// Output begins to wait, or gets its whole time again.
  void start(time_point now) noexcept { started_at_ = progress_at_ = checked_at_ = now; }
  /// `acknowledged`: all bytes since the connection began.
  void on_checked(std::uint64_t acknowledged, time_point now) noexcept {
    const bool has_changed = std::exchange(acknowledged_, acknowledged) != acknowledged;
    // A peer that never reads also acknowledges the first bytes, which fill its receive buffer.
    has_moved_ = has_moved_ || (has_changed && checked_at_ - started_at_ >= filling_time);
    if (has_changed) progress_at_ = now;
    checked_at_ = now;
  }

  std::uint64_t acknowledged() const noexcept { return acknowledged_; }
  time_point progress_at() const noexcept { return progress_at_; }
  /// Only a check can make this true, so a late check never blames the peer.
  bool has_stalled_for(duration time) const noexcept { return checked_at_ - progress_at_ >= time; }
  time_point next_check() const noexcept {
    const auto waited = std::chrono::duration_cast<duration>(checked_at_ - progress_at_);
    return checked_at_ + std::clamp(waited / 8, duration{100}, duration{1'000});
  }
  /// A slow reader acknowledges in large steps, so a peer that has read gets more time.
  pace current_pace() const noexcept {
    if (has_stalled_for(has_moved_ ? 5 * stalled_after : stalled_after)) return pace::stalled;
    return has_moved_ ? pace::moving : pace::unknown;
  }
  /// For a peer whose unfinished input has paused for this long.
  static pace pace_of_input(std::chrono::steady_clock::duration pause) noexcept {
    return pause >= stalled_after ? pace::stalled : pace::unknown;
  }

 private:
  static constexpr duration filling_time{500}, stalled_after{2'000};

  time_point started_at_{}, progress_at_{}, checked_at_{};
  std::uint64_t acknowledged_ = 0;
  bool has_moved_ = false;
};

}  // namespace coppice::detail
