// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/deterministic_scheduler_private.hpp>

#include <algorithm>
#include <chrono>
#include <utility>

#include <caf/exit_reason.hpp>
#include <caf/send.hpp>

#include <coppice/actors/caf/shell_private.hpp>

namespace coppice::detail {

namespace {

/// Handlers take no virtual time, so fairness uses these costs. They make each receiver cheaper
/// than its senders.
constexpr std::chrono::nanoseconds simulated_handler_cost{100}, simulated_send_cost{1'000};

}  // namespace

std::chrono::nanoseconds deterministic_scheduler::run_time() noexcept {
  return run_time_ +
         (this_worker.unit == &unit_ ? this_worker.handled : 0) * simulated_handler_cost;
}

void deterministic_scheduler::on_backlog(cell& receiver) {
  if (!extra_.is_in_extra_slice()) run_time_ += simulated_send_cost;
  if (extra_.on_backlog(receiver) && this_worker.unit == &unit_) this_worker.yields_to = &receiver;
}

bool deterministic_scheduler::step() {
  if (ready_.empty() && extra_.is_active()) extra_.clear();
  if (ready_.empty()) return false;
  const thread_context outside = std::exchange(this_worker, thread_context{});
  this_worker.home = &home_;
  this_worker.unit = &unit_;
  this_worker.slice_began = home_.clock.now();
  is_in_round_ = is_in_round_ && extra_.run_next();
  if (!is_in_round_) run_regular_slice();
  if (this_worker.after) end_of_slice();
  run_time_ = run_time();
  this_worker = outside;
  return true;
}

void deterministic_scheduler::run_regular_slice() {
  const auto i = static_cast<std::size_t>(order_() % ready_.size());
  caf::resumable* job = std::exchange(ready_[i], ready_.back());
  ready_.pop_back();
  const tick now = home_.clock.now();
  if (std::exchange(timed_at_, now) != now)
    if (shell* const x = shell::from(*job)) x->time_next_event();
  if (extra_.is_active()) extra_.before_regular_slice(*job);
  const bool has_work = job->resume(&unit_, 1) == caf::resumable::resume_later;
  if (this_worker.after) end_of_slice();
  is_in_round_ = extra_.is_active() && extra_.after_regular_slice(has_work ? job : nullptr, now);
  if (has_work) enqueue(job);
  else if (!this_worker.job_owns_itself) caf::intrusive_ptr_release(job);
}

void deterministic_scheduler::advance(tick ms, std::uint64_t max_steps) {
  const tick until = home_.clock.now() + ms;
  for (;;) {
    while (max_steps && step()) --max_steps;
    if (!max_steps) return;
    const tick before = home_.clock.now();
    tick next = until;
    if (const auto due = home_.clock.next()) next = std::min(next, std::max(*due, before));
    if (const auto due = next_caf_timeout(system())) {
      const auto ms_left = std::chrono::ceil<std::chrono::milliseconds>(*due).count();
      next = std::clamp<tick>(before + ms_left, before, next);
    }
    home_.clock.set(next);
    advance_caf_clock(system(), std::chrono::milliseconds{next - before});
    home_.clock.fire(next);
    home_.overloads.advance(next);
    if (next == until && ready_.empty()) return;
  }
}

void deterministic_scheduler::stop(const caf::actor& printer) {
  while (step()) {
  }
  caf::anon_send_exit(printer, caf::exit_reason::user_shutdown);
  while (step()) {
  }
  home_.clock.sleeping(true);
}

}  // namespace coppice::detail
