// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/caf/deferred_tasks_private.hpp>
#include <coppice/actors/caf/early_wake_private.hpp>
#include <coppice/actors/caf/extra_slices_private.hpp>
#include <coppice/actors/caf/handler_times_private.hpp>
#include <coppice/actors/caf/scheduler_private.hpp>
#include <coppice/actors/caf/search_budget_private.hpp>
#include <coppice/actors/caf/spawn_stack_private.hpp>
#include <coppice/actors/caf/thread_run_clock_private.hpp>

namespace coppice::detail {

/// A thread that runs ready jobs: first its own, then jobs stolen from other workers.
class scheduler::worker final : public execution_unit, private extra_slices::runner {
 public:
  worker(scheduler& owner, std::size_t id)
      : execution_unit(&owner.system()), owner_(owner), id_(id), times_(owner.home_) {}

  result<void> begin();
  /// Called by the running job: the new job runs next, and the one it displaces goes to the ring.
  void exec_later(caf::resumable* job) override;
  /// The same, but in a flood it queues behind an actor that the running job has already woken.
  /// That saves an atomic operation, and lets further messages for a popular receiver gather.
  void exec_in_turn(caf::resumable* actor) override;
  void on_backlog(cell& receiver) override;
  void on_earlier_work(std::chrono::milliseconds took, std::chrono::milliseconds ago) override {
    extra_.on_earlier_work(took, ago);
  }
  std::thread& thread() { return thread_; }
  /// Wakes another worker, unless this one has only just begun a burst from the network.
  void ask_for_help() {
    if (!turns_.may_work_alone() || !turns_.works_alone(std::chrono::steady_clock::now()))
      owner_.wake_one();
  }

  run_queue<caf::resumable> queue;
  spawn_stack<caf::resumable> spawned;
  deferred_tasks deferred;
  slice_mark mark;
  /// Odd while inside a job. The watchdog compares it between its rounds.
  std::atomic<std::uint64_t> epoch{0};
  // For `worker_limit`. Both are relaxed, because they publish no other data.
  std::atomic<std::uint32_t> handled{0};  ///< messages; it wraps around
  std::atomic<bool> should_rest{false};
  std::atomic<bool> abandoned{false};
  std::atomic<bool> ended{false};
  parker park, finished;

  // Used by the clock thread: the last epoch that it saw, and when it first saw it.
  std::uint64_t seen_epoch = 0;
  tick seen_at = 0;
  std::uint32_t seen_handled = 0;
  handler_watch watched;

 private:
  /// A worker checks the injection queue at this interval, in events, even if it has local work.
  /// The interval exceeds a slice, so that local work runs too.
  static constexpr std::uint32_t injection_interval = 128;

  std::chrono::nanoseconds run_time() noexcept override { return clock_.now(); }
  void requeue(caf::resumable* job) override;

  void run();
  [[gnu::always_inline]] inline void run_job(caf::resumable* job);
  void take_backlogs();
  void run_extra_slices();
  bool defers_end_of_slice(bool goes_on);
  void finish_deferred_work();
  [[gnu::always_inline]] inline caf::resumable* next();
  caf::resumable* next_behind_slot();
  caf::resumable* search();
  caf::resumable* sleep();
  void rest();
  void give_away_work();
  void count_slice() noexcept;
  caf::resumable* steal();
  caf::resumable* take_injected();
  void queue_displaced(caf::resumable* job, shell* actor);
  void share(caf::resumable* job);
  std::uint64_t bit() const noexcept { return std::uint64_t{1} << id_; }

  [[gnu::always_inline]] inline void check_sockets(bool has_job);
  bool is_poll_due(const io_poller& sockets, socket_turns::time_point now) const noexcept;
  void run_deferred_tasks();
  void share_time_with(io_poller& sockets, bool has_job);
  void serve(io_poller& sockets, socket_turns::time_point begin);
  io_poller* begin_polling();
  void end_polling(const io_poller& sockets, std::size_t tasks);

  scheduler& owner_;
  std::size_t id_;
  handler_times times_;
  std::thread thread_;
  search_budget search_budget_;
  early_wake early_wake_;
  socket_turns turns_;
  /// For one round of the ring after a streak has reached its limit, `exec_in_turn` displaces too.
  /// Otherwise a server's first client would keep the slot, and the others would hardly get a turn.
  std::size_t displacing_streaks_ = 0;
  bool has_filled_slot_ = false;  ///< in the running job
  bool is_serving_ = false;  ///< it runs the tasks of sockets
  thread_run_clock clock_;
  extra_slices extra_{*this};
  std::uint32_t unready_backlogs_ = 0;  ///< messages to a backlog whose receiver was in no queue
  std::uint32_t streak_ = 0;
  std::uint32_t passed_over_ = 0;  ///< jobs chosen while others waited in the ring
  std::uint32_t since_injected_ = 0;  ///< events handled
  std::uint32_t put_off_ = 0;  ///< ends of slices
};

}  // namespace coppice::detail
