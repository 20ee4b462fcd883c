// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>

#include <coppice/actors/caf/fairness_private.hpp>
#include <coppice/actors/caf/shell_private.hpp>

namespace coppice::detail {

/// Executes the decisions of `fairness` on one thread, for a worker or for the simulator.
class extra_slices {
 public:
  /// The thread that runs the slices.
  class runner {
   public:
    /// The time by which the costs of actors are compared.
    virtual std::chrono::nanoseconds run_time() noexcept = 0;
    /// Puts a job at the end of a run queue.
    virtual void requeue(caf::resumable* job) = 0;

   protected:
    ~runner() = default;
  };

  explicit extra_slices(runner& thread) noexcept : thread_(thread) {}

  /// False: only `on_backlog` needs to be called.
  bool is_active() const noexcept { return rule_.is_active(); }
  bool is_in_extra_slice() const noexcept { return rule_.is_in_extra_slice(); }

  /// Returns whether the sender must yield.
  bool on_backlog(cell& receiver);
  void on_earlier_work(std::chrono::nanoseconds took, std::chrono::nanoseconds ago);
  void before_regular_slice(caf::resumable& job);
  /// `unfinished`: the job, if it has work left. Returns whether a round begins. The caller then
  /// requeues that job, and calls `run_next` until it fails.
  bool after_regular_slice(caf::resumable* unfinished, tick now);
  bool run_next();
  /// Releases all receivers, which can make other jobs ready.
  void clear() { rule_.clear(); }

 private:
  struct backlog_slice {
    std::uint64_t actor;
    std::chrono::nanoseconds begin;
  };

  runner& thread_;
  fairness<cell_ptr> rule_;
  std::optional<backlog_slice> timed_;  ///< the running regular slice
  bool has_fed_backlog_ = false;  ///< in the running slice
  std::optional<std::chrono::nanoseconds> due_since_;  ///< set once the running slice must end
  tick last_round_ = 0;
};

}  // namespace coppice::detail
