// SPDX-License-Identifier: BSD-3-Clause
// How the workers poll sockets, and how the clock thread makes sure that some thread does.
#include <coppice/actors/caf/worker_private.hpp>

#include <bit>
#include <utility>

namespace coppice::detail {

std::shared_ptr<io_poller> io_poller::of(core& home) {
  auto* const threads = dynamic_cast<scheduler*>(home.scheduler);
  return threads ? threads->shared_poller() : nullptr;
}

std::shared_ptr<io_poller> scheduler::shared_poller() {
  const std::lock_guard lock{grow_guard_};
  if (owned_poller_) return owned_poller_;
  io_workers* const workers = this;
  owned_poller_ = std::make_shared<io_poller>(workers);
  poller_.store(owned_poller_.get());
  clock_parker_.wake();  // which finds that no worker polls yet
  return owned_poller_;
}

scheduler::worker* scheduler::current_worker() const noexcept {
  worker* const own = workers_[this_worker.shard % max_workers].load(std::memory_order_acquire);
  return own && own == this_worker.unit ? own : nullptr;
}

bool scheduler::defer(io_task& task) {
  worker* const own = current_worker();
  if (!own) return false;
  own->deferred.add(std::move(task));
  wake_clock();
  return true;
}

void scheduler::on_task(std::size_t waiting) {
  worker* const own = current_worker();
  const bool is_in_guest_job =
      this_worker.is_guest && this_worker.mark && this_worker.home == &home_;
  // This thread runs the task itself when its job returns. Otherwise the clock thread notices.
  if (own && waiting > 1) own->ask_for_help();
  else if (!own && !is_in_guest_job) wake_one();
  wake_clock();
}

void scheduler::wake_all() noexcept {
  for (std::uint64_t woken = sleepers_.exchange(0); woken != 0; woken &= woken - 1)
    workers_[static_cast<std::size_t>(std::countr_zero(woken))].load()->park.wake();
}

bool scheduler::are_sockets_attended() const noexcept {
  const io_poller* const sockets = poller();
  return !sockets || (polling_worker_.load() != 0 && !sockets->has_tasks());
}

void scheduler::look_after_sockets() {
  io_poller* const sockets = poller();
  if (!sockets) return;
  socket_supervision::sample seen{.unwatched_since = {},
                                  .has_tasks = sockets->has_tasks(),
                                  .tasks_begun = sockets->tasks_begun()};
  if (polling_worker_.load() == 0) seen.unwatched_since = sockets->polled_at();
  const auto due = socket_supervision_.on_tick(seen, std::chrono::steady_clock::now());
  if (due.request_poll) sockets->request_poll();
  // Each woken worker may take a job that blocks it too, and one has to be left to poll.
  if (due.wake_workers) wake_all();
  if (due.call_standby) sockets->call_standby();
}

// ---- a worker -----------------------------------------------------------------------------------

bool scheduler::worker::is_poll_due(const io_poller& sockets,
                                    socket_turns::time_point now) const noexcept {
  return sockets.is_poll_requested() ||
         (owner_.polling_worker_.load(std::memory_order_relaxed) == 0 &&
          now - sockets.polled_at() >= socket_turns::short_burst);
}

void scheduler::worker::run_deferred_tasks() {
  deferred.take_each([](io_task&& task) { task.who->on_ready(task.what); });
}

/// Between two slices. `has_job`: the worker holds a job that is in no queue.
void scheduler::worker::share_time_with(io_poller& sockets, bool has_job) {
  run_deferred_tasks();
  // Without a job, the worker looks for those of other threads first, and then serves.
  if (!has_job && queue.empty() && spawned.empty()) return;
  if (since_injected_ < injection_interval && !sockets.needs_worker()) return;
  const auto now = std::chrono::steady_clock::now();
  if (!turns_.may_serve(now) || !(sockets.needs_worker() || is_poll_due(sockets, now))) return;
  // These have waited longer than the actors that the sockets will wake.
  if (caf::resumable* const job = take_injected()) share(job);
  serve(sockets, now);
}

void scheduler::worker::serve(io_poller& sockets, socket_turns::time_point begin) {
  constexpr int max_tasks = 64;
  // It counts as a job, so that the node's load includes it.
  const std::uint64_t before = epoch.load(std::memory_order_relaxed);
  epoch.store((before + 1) | 1, std::memory_order_relaxed);
  if (is_poll_due(sockets, begin)) turns_.on_polled(sockets.poll());
  auto now = begin;
  is_serving_ = true;
  for (int i = 0; i < max_tasks && now - begin < socket_turns::longest_turn; ++i) {
    if (!sockets.has_tasks() || !sockets.run_next()) break;
    now = std::chrono::steady_clock::now();
    if (sockets.has_tasks() && !turns_.works_alone(now)) owner_.wake_one();
  }
  is_serving_ = false;
  epoch.store(before + 2, std::memory_order_relaxed);
  turns_.on_served(begin, now);
}

/// Null unless this worker has become the one that sleeps in the poller.
io_poller* scheduler::worker::begin_polling() {
  io_poller* const sockets = owner_.poller();
  if (!sockets) return nullptr;
  turns_.on_idle(std::chrono::steady_clock::now());
  std::uint64_t nobody = 0;
  return owner_.polling_worker_.compare_exchange_strong(nobody, bit()) ? sockets : nullptr;
}

/// The clock thread has to be awake from now on, because this worker may block.
void scheduler::worker::end_polling(const io_poller& sockets, std::size_t tasks) {
  owner_.polling_worker_.store(0);
  if (turns_.on_woken(tasks, sockets.polled_at())) owner_.wake_one();
  owner_.wake_clock();
}

}  // namespace coppice::detail
