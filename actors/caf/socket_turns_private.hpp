// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace coppice::detail {

/// Decides how a worker divides its time between sockets and actors, and when it wakes another
/// worker for work that came from the network. Pure.
class socket_turns {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  /// A burst that is shorter than this is over before another worker would be of use. Busy workers
  /// also poll at this interval.
  static constexpr std::chrono::microseconds short_burst{200};
  static constexpr std::chrono::milliseconds longest_turn{1};
  /// Fewer long bursts in a row may be due to cold caches or preemption.
  static constexpr int max_long_bursts = 4;

  /// For a worker that has actors to run. They get as much time as the sockets had, so that fast
  /// peers cannot starve them.
  bool may_serve(time_point now) const noexcept { return now >= actors_until_; }
  void on_served(time_point begin, time_point end) noexcept { actors_until_ = end + (end - begin); }

  /// The worker has slept in the poller, and now has `tasks`. True: another worker should take its
  /// place at once, because the last tasks led to long handlers.
  bool on_woken(std::size_t tasks, time_point now) noexcept {
    woken_at_ = now;
    tasks_ = tasks;
    const bool has_long_handlers = long_bursts_ == max_long_bursts;
    is_alone_ = tasks > 0 && !has_long_handlers;
    return tasks > 0 && has_long_handlers;
  }
  void on_polled(std::size_t tasks) noexcept { tasks_ += tasks_ > 0 ? tasks : 0; }
  void on_idle(time_point now) noexcept {
    const bool was_long = now - woken_at_ > static_cast<std::int64_t>(tasks_) * short_burst;
    if (tasks_ > 0) long_bursts_ = was_long ? std::min(long_bursts_ + 1, max_long_bursts) : 0;
    tasks_ = 0;
    is_alone_ = false;
  }

  /// False: `works_alone` is false too, and the caller need not read the clock.
  bool may_work_alone() const noexcept { return is_alone_; }
  /// Whether the worker wakes no other one for the jobs and tasks that it has.
  bool works_alone(time_point now) noexcept {
    is_alone_ = is_alone_ && now - woken_at_ < short_burst;
    return is_alone_;
  }

 private:
  time_point actors_until_{}, woken_at_{};
  std::size_t tasks_ = 0;  ///< from polls since the worker was woken; 0: no socket woke it
  int long_bursts_ = 0;  ///< in a row
  bool is_alone_ = false;
};

/// Decides what the clock thread does about sockets that no worker attends to. Pure.
class socket_supervision {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  struct sample {
    std::optional<time_point> unwatched_since;  ///< none: a worker sleeps in the poller
    bool has_tasks = false;
    std::uint64_t tasks_begun = 0;
  };
  struct actions {
    bool request_poll = false, wake_workers = false, call_standby = false;
  };

  static constexpr std::chrono::milliseconds wake_workers_after{2}, call_standby_after{5};

  actions on_tick(const sample& seen, time_point now) noexcept {
    if (!seen.has_tasks) stalled_since_.reset();
    else if (!stalled_since_ || seen.tasks_begun != tasks_begun_) stalled_since_ = now;
    tasks_begun_ = seen.tasks_begun;
    const auto unwatched = now - seen.unwatched_since.value_or(now);
    const auto neglected = std::max(unwatched, now - stalled_since_.value_or(now));
    return {.request_poll = unwatched >= socket_turns::short_burst,
            .wake_workers = neglected >= wake_workers_after,
            .call_standby = neglected >= call_standby_after};
  }

 private:
  std::optional<time_point> stalled_since_;
  std::uint64_t tasks_begun_ = 0;
};

}  // namespace coppice::detail
