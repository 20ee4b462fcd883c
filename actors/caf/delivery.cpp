// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/delivery.hpp>

#include <coppice/actors/caf/guest_turns_private.hpp>
#include <coppice/actors/caf/handler_times_private.hpp>
#include <coppice/actors/caf/scheduler_private.hpp>

#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <span>
#include <utility>

namespace coppice::detail {

class delivery::unit final : public execution_unit {
 public:
  explicit unit(core& home)
      : execution_unit(&home.scheduler->system()),
        home_(home),
        times_(home),
        to_(*home.scheduler),
        ours_(dynamic_cast<scheduler*>(home.scheduler)) {
    guest_.mark.thread = ::gettid();
    if (ours_) (guests_ = ours_->guests())->enter(guest_);
  }
  ~unit() override {
    if (guests_) guests_->leave(guest_);
  }

  void exec_later(caf::resumable* job) override {
    if (guest_.inside.load(std::memory_order_relaxed)) return keep({&job, 1});
    woken_[count_++] = job;
    if (count_ == woken_.size()) hand_over();
  }

  /// Only workers give extra slices, so this thread passes its jobs on to them.
  void on_backlog(cell& receiver) override {
    if (guest_.inside.load(std::memory_order_relaxed)) {
      this_worker.yields_to = &receiver;
      ours_->wake_for_waiting_work();
    } else {
      hand_over();
    }
    to_.on_backlog(receiver);
  }

  void hand_over() {
    const std::span all{woken_.data(), std::exchange(count_, 0)};
    if (ours_) ours_->inject(all);
    else
      for (caf::resumable* job : all) to_.enqueue(job);
  }
  void end(bool can_run) {
    if (!can_run || !ours_ || !ours_->all_asleep() || (count_ > 1 && !turns_.takes_batch()))
      hand_over();
  }

  /// By a thread that has taken over this one's work.
  void lose() {
    lost_.store(true, std::memory_order_seq_cst);
    if (ours_) ours_->wake_for_waiting_work();
  }

  bool waits() const noexcept { return count_ > 0; }
  void run() {
    lost_.store(false, std::memory_order_seq_cst);
    guest_.since.store(home_.clock.read(), std::memory_order_relaxed);
    guest_.inside.store(true, std::memory_order_seq_cst);
    is_batch_ = false;
    const std::span all{woken_.data(), std::exchange(count_, 0)};
    if (all.size() > 1) {
      begin_batch();
      keep(all.subspan(1));
    }
    const auto longest_job = run_from(*all.front());
    if (is_batch_) turns_.on_batch(longest_job);
    if (this_worker.after) end_of_slice();
    ours_->wake_for_waiting_work();
    home_.count_messages(guest_.mark);
    guest_.inside.store(false, std::memory_order_release);
  }
  slice_mark& mark() noexcept { return guest_.mark; }

 private:
  using steady = std::chrono::steady_clock;

  /// The jobs wait in the injection queue, where the workers find them if this thread blocks.
  void keep(std::span<caf::resumable* const> jobs) {
    const std::size_t waiting = ours_->inject_without_waking(jobs);
    if (lost_.load(std::memory_order_seq_cst)) return ours_->wake_for_waiting_work();
    if (waiting == 1 || is_batch_) return;
    if (turns_.takes_batch()) begin_batch();
    else ours_->wake_for_waiting_work();
  }

  /// The clock thread calls the workers if a job of the batch does not return.
  void begin_batch() {
    is_batch_ = true;
    ours_->wake_clock();
  }

  /// Returns the longest time that one job took.
  steady::duration run_from(caf::resumable& first) {
    const auto begin = steady::now();
    steady::duration longest{};
    run_job(first);
    for (auto before = begin;;) {
      const auto now = steady::now();
      longest = std::max(longest, now - std::exchange(before, now));
      if (this_worker.yields_to || now - begin >= guest_turns::longest_turn || !run_next())
        return longest;
    }
  }

  /// The jobs of a batch share their writes to other nodes. False: the turn has ended.
  bool run_next() {
    if (this_worker.after && !is_batch_) end_of_slice();
    // The next job may be the one for which a worker was woken, and may block.
    if (!ours_->all_asleep()) return false;
    if (caf::resumable* job = nullptr; ours_->take_injected({&job, 1}) > 0) run_job(*job);
    else if (this_worker.after) end_of_slice();
    else return ours_->run_socket_task();
    return true;
  }

  void run_job(caf::resumable& job) {
    this_worker.job_owns_itself = false;
    if (times_.resume(job, *this, scheduler::max_throughput()) == caf::resumable::resume_later)
      exec_later(&job);
    else if (!this_worker.job_owns_itself) caf::intrusive_ptr_release(&job);
  }

  core& home_;
  handler_times times_;
  scheduler_base& to_;
  scheduler* const ours_;  ///< null: under the deterministic one, which runs everything itself
  std::shared_ptr<scheduler::guest_list> guests_;
  scheduler::guest guest_;
  guest_turns turns_;
  bool is_batch_ = false;  ///< in this `run`, several jobs have been ready at once
  /// `run` has not returned for long: what it wakes meanwhile goes to the workers.
  std::atomic<bool> lost_{false};
  std::array<caf::resumable*, 64> woken_;
  std::size_t count_ = 0;
};

delivery::delivery(core& home) : home_(home), unit_(std::make_unique<unit>(home)) {}
delivery::~delivery() = default;

void delivery::begin() noexcept {
  outer_ = this_worker;
  this_worker.home = &home_;
  this_worker.is_guest = true;
  this_worker.unit = unit_.get();
}

void delivery::end(bool keep) noexcept {
  unit_->end(keep);
  leave();
}

void delivery::leave() noexcept {
  if (this_worker.after) end_of_slice();
  outer_.after = nullptr;
  this_worker = outer_;
}

void delivery::hand_over() noexcept {
  unit_->end(false);
  if (this_worker.after) end_of_slice();
}

bool delivery::waits() const noexcept { return unit_->waits(); }

void delivery::run() noexcept {
  begin();
  this_worker.mark = &unit_->mark();
  unit_->run();
  leave();
}

void delivery::give_away() noexcept {
  unit_->lose();
  home_.overdue.run();
}

}  // namespace coppice::detail
