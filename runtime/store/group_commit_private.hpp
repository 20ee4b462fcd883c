// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>

namespace coppice::store {

/// Decides how long a transaction waits for further changes. Callers tend to send their next change
/// right after a reply, and waiting briefly for them saves a disk flush. If they take longer, it is
/// better to flush while they work, so after failed waits only an occasional transaction tries
/// again. A single caller never waits. Pure.
class group_commit {
 public:
  using clock = std::chrono::steady_clock;
  static constexpr clock::duration longest_wait = std::chrono::milliseconds{1};
  static constexpr unsigned max_failures = 3, probe_interval = 32;

  /// A transaction with `changes` has ended, and `waiting` further ones arrived while it ran.
  void on_commit(std::size_t changes, std::size_t waiting, clock::time_point began,
                 clock::time_point ended) noexcept {
    if (expected_ > 1) {
      failures_ = changes >= expected_ ? 0 : std::min(failures_ + 1, max_failures);
      since_wait_ = 0;
    }
    const bool waits = failures_ < max_failures || ++since_wait_ >= probe_interval;
    // Some callers do not return, or share their next change with another caller.
    const std::size_t callers = changes + waiting;
    expected_ = waits ? callers - callers / 16 : 0;
    const bool pauses = !waits && callers >= min_callers_for_pause;
    most_callers_ = pauses ? callers - callers / 5 : 0;
    pause_ = std::min<clock::duration>(
        {2 * (ended - began), static_cast<clock::rep>(callers) * pause_per_caller, longest_pause});
    pause_deadline_ = ended + pause_;
    deadline_ = ended + std::min((ended - began) / 2, longest_wait);
    half_of_callers_ = callers / 2;
    fill_deadline_ = ended + std::min(2 * (ended - began), longest_wait);
  }

  /// How much longer a transaction with this many changes should wait; zero: it should start.
  clock::duration time_to_wait(std::size_t changes, clock::time_point now) const noexcept {
    return changes < expected_ && now < deadline_ ? deadline_ - now : clock::duration::zero();
  }

  /// Where callers are in other processes, so that each transaction costs a round of messages: how
  /// much longer it should wait for half of them. They then take turns in two large groups, one of
  /// which works while the other is flushed. Independent callers at a steady rate hardly wait,
  /// because as many arrive during a flush as it contains.
  clock::duration time_to_fill(std::size_t changes, clock::time_point now) const noexcept {
    return changes < half_of_callers_ && now < fill_deadline_ ? fill_deadline_ - now
                                                              : clock::duration::zero();
  }

  /// Where each transaction costs much processor time: how long to sleep before asking again, so
  /// that the next one includes most of the callers that are too slow to wait for.
  clock::duration time_to_pause(std::size_t requests, clock::time_point now) const noexcept {
    constexpr int steps = 8;
    if (requests >= most_callers_ || now >= pause_deadline_) return clock::duration::zero();
    return std::min(pause_deadline_ - now, pause_ / steps);
  }

 private:
  static constexpr std::size_t min_callers_for_pause = 4;
  static constexpr std::chrono::microseconds pause_per_caller{250}, longest_pause{8'000};

  std::size_t expected_ = 0, half_of_callers_ = 0, most_callers_ = 0;
  clock::duration pause_{};
  clock::time_point deadline_{}, fill_deadline_{}, pause_deadline_{};
  unsigned failures_ = 0;  ///< consecutive waits after which callers were still missing
  unsigned since_wait_ = 0;  ///< transactions
};

}  // namespace coppice::store
