// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>

namespace coppice::detail {

/// The order of a node's graceful stop, and each step's share of the stop deadline. Real and
/// simulated nodes both execute it. Time that a step does not use goes to the later ones. Pure.
class stop_sequence {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  using milliseconds = std::chrono::milliseconds;
  enum class step : std::uint8_t {
    /// Gets five sixths of the deadline. Other nodes would run unfinished jobs again.
    finish_jobs,
    drain,
    stop_tree,
    kill_tree,  ///< only if the tree has not stopped in time
    stop_clients,  ///< those of `cluster::group` pass on the messages that they still hold
    leave_cluster,
    stop_threads,  ///< the last step
  };

  /// The end of the deadline that the tree must leave to the later steps.
  static constexpr milliseconds thread_time{500};
  /// The longest wait for the peers to acknowledge the last messages and the node's departure.
  static constexpr milliseconds longest_leave{2'000};

  stop_sequence(time_point now, milliseconds deadline) noexcept
      : end_(now + bounded_wait(deadline)), limit_(left(now) - left(now) / 6) {}

  step current() const noexcept { return step_; }
  /// How long the current step may take, from its beginning.
  milliseconds limit() const noexcept { return limit_; }
  /// When an actor that has to go is killed at the latest, from the beginning of the drain. Its
  /// messages must leave before the tree is killed.
  milliseconds last_kill() const noexcept { return last_kill_; }
  /// The rest of the whole deadline. It is at least 1 ms, so that late steps are still attempted.
  milliseconds left(time_point now) const noexcept {
    return std::max(milliseconds{1}, std::chrono::floor<milliseconds>(end_ - now));
  }
  /// The part of `left` that the tree can use.
  milliseconds left_for_tree(time_point now) const noexcept { return left(now + thread_time); }

  /// Begins the next step. `is_complete`: the current one has succeeded within its limit.
  void advance(bool is_complete, time_point now) noexcept {
    const milliseconds tree = left_for_tree(now);
    if (step_ == step::finish_jobs) {
      begin(step::drain, std::min(left(now) / 2, tree * 3 / 5));
      last_kill_ = tree - ((tree - limit_) / 4);
    } else if (step_ == step::drain)
      begin(step::stop_tree, tree - std::max(tree / 10, milliseconds{1}));
    else if (step_ == step::stop_tree && !is_complete) begin(step::kill_tree, tree);
    else if (step_ < step::stop_clients) begin(step::stop_clients, tree);
    else if (step_ == step::stop_clients)
      begin(step::leave_cluster, std::min(left(now) / 2, longest_leave));
    else begin(step::stop_threads, left(now));
  }

 private:
  void begin(step next, milliseconds limit) noexcept {
    step_ = next;
    limit_ = limit;
  }

  time_point end_;
  step step_ = step::finish_jobs;
  milliseconds limit_, last_kill_{0};
};

/// Begins the step `drain`: ends the jobs' grace period, and tells the groups when they have to go.
inline void prepare_drain(core& home, const stop_sequence& stop) {
  home.attempts.finish();
  context_of(home).must_end_at = home.clock.now() + stop.last_kill().count();
  context_of(home).must_leave_at = home.clock.now() + stop.limit().count();
}

/// Begins the step `stop_tree` or `stop_clients`. The actors' mailboxes get at most half of its
/// time.
inline void request_stop(cell& top, const stop_sequence& stop) {
  top.stop(exit_reason::shutdown(), 0, false, stop.limit().count() / 2);
}

}  // namespace coppice::detail
