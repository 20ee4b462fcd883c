// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <optional>

namespace coppice::detail {

/// What the kernel has recorded about a thread.
struct thread_usage {
  /// The steady clock around the reading, during which the reader may itself be preempted.
  std::chrono::nanoseconds before{}, after{};
  bool is_runnable = false;  ///< it runs, waits for a core or is throttled; otherwise it is blocked
  std::chrono::nanoseconds cpu{};
  /// Its waits for a core, each added only once it has ended.
  std::chrono::nanoseconds run_delay{};
};

/// `thread`: a kernel id in this process. Empty if the kernel does not record run delays.
std::optional<thread_usage> usage_of_thread(int thread);

/// Tells a handler that loops or blocks from one whose thread only waits for a core. It measures
/// the handler's own time, which leaves out that waiting. Pure.
///
/// Short handlers are never sampled, so the first quarter of the limit always counts as own time.
class stall_meter {
 public:
  using milliseconds = std::chrono::milliseconds;

  stall_meter() = default;
  /// `may_block`: the handler has a thread for blocking, so it is not sampled before the limit.
  stall_meter(milliseconds limit, bool may_block) noexcept
      : limit_(limit), due_(may_block ? limit : limit / 4), may_block_(may_block) {}

  /// `running`: for how long the handler has kept its thread.
  bool needs_sample(milliseconds running) const noexcept { return !is_stalled_ && running >= due_; }
  /// Without `usage`, the whole running time counts.
  void on_sample(milliseconds running, const std::optional<thread_usage>& usage) noexcept;
  /// Reports no stall before ten times the limit. The library's handlers block only on locks, and
  /// in a starved process the holder of such a lock may itself be waiting for a core.
  void allow_for_lock_waits() noexcept { allows_lock_waits_ = true; }

  /// The handler's own time has reached the limit.
  bool is_stalled() const noexcept { return is_stalled_; }
  /// The handler has exceeded the limit only because its thread has mostly waited for a core.
  bool is_starved() const noexcept { return is_starved_; }

 private:
  /// Returns the time that the thread is known to have waited for a core.
  std::chrono::nanoseconds measure(const thread_usage& now) noexcept;

  milliseconds limit_{}, due_{};
  bool may_block_ = false, allows_lock_waits_ = false;
  bool is_stalled_ = false, is_starved_ = false;
  std::optional<thread_usage> first_;
  thread_usage last_;
  std::chrono::nanoseconds own_time_{};  ///< since `first_`; a lower bound
  std::chrono::nanoseconds waiting_since_{};
};

}  // namespace coppice::detail
