// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/worker_private.hpp>

#include <coppice/actors/detail/busy_wait_private.hpp>

#include <algorithm>
#include <array>
#include <chrono>
#include <span>
#include <utility>

#include <unistd.h>

#include <caf/detail/set_thread_name.hpp>

namespace coppice::detail {

namespace {

/// A worker serves its own slot for at most this many consecutive events before it checks its ring.
/// Together with a slice's 64, other jobs wait for at most 256 events of a busy pair.
constexpr std::uint32_t slot_streak = 192;
/// A job that runs alone defers its end-of-slice work for this many slices, so that its sends to
/// another node leave in larger batches.
constexpr std::uint32_t most_put_off = 8;
/// While other jobs are ready on this worker, the end-of-slice work waits for up to this many of
/// them, so that the replies of many actors to another node leave in one write.
constexpr std::uint32_t max_deferring_jobs = 128;
/// Reading the slots of other workers slows them down, so only one of this many messages to a
/// backlog looks for its receiver there.
constexpr std::uint32_t slot_search_interval = 64;
/// Other workers cannot steal from the `spawn_stack`, so it is used only beside this many jobs that
/// they can steal.
constexpr std::size_t depth_first_from = 32;

}  // namespace

result<void> scheduler::worker::begin() {
  return start_thread(thread_, [this] {
    caf::detail::set_thread_name("coppice.worker");
    announce_thread(owner_.system());
    this_worker.home = &owner_.home_;
    this_worker.unit = this;
    this_worker.mark = &mark;
    mark.thread = ::gettid();
    this_worker.shard = static_cast<std::uint32_t>(id_);
    run();
    owner_.home_.count_messages(mark);
    this_worker = {};
    owner_.system().thread_terminates();
    ended.store(true, std::memory_order_release);
    finished.wake();
  });
}

void scheduler::worker::exec_later(caf::resumable* job) {
  // From the slot, the actor of a fast peer would overtake the ring again and again.
  if (is_serving_ && !queue.ring_empty()) [[unlikely]]
    queue_displaced(job, shell::from(*job));
  else if (caf::resumable* displaced = queue.put_next(job))
    queue_displaced(displaced, shell::from(*displaced));
  has_filled_slot_ = true;
  if (owner_.clock_asleep_.load(std::memory_order_relaxed)) owner_.clock_parker_.wake();
}

[[gnu::flatten]] void scheduler::worker::exec_in_turn(caf::resumable* actor) {
  if (!has_filled_slot_ || !owner_.is_flood_.load(std::memory_order_relaxed) ||
      displacing_streaks_ > 0 || !queue.peek_next())
    return exec_later(actor);
  queue_displaced(actor, static_cast<shell*>(actor));
}

/// `actor`: the job, unless it is one of CAF's actors.
[[gnu::noinline]] void scheduler::worker::queue_displaced(caf::resumable* job, shell* actor) {
  const std::size_t waiting = queue.ring_size();
  if (actor) {
    actor->claim().enqueue();
    const bool is_new_child = actor->is_owned() && actor->incarnation() == 0;
    if (is_new_child && waiting >= depth_first_from && spawned.push(job)) return;
  }
  // This worker usually runs a single job in the ring before another worker could wake up.
  // Otherwise `run` wakes one, or the watchdog does if the current job does not return.
  // They do so too if a worker misses the job as it falls asleep, so `release` is enough.
  if (!queue.push<std::memory_order_release>(job)) owner_.inject(job);
  else if (waiting > 0) ask_for_help();
}

void scheduler::worker::requeue(caf::resumable* job) {
  shell::mark_queued(*job);
  share(job);
}

/// For a job that comes from another queue.
void scheduler::worker::share(caf::resumable* job) {
  if (queue.push(job)) owner_.wake_one();
  else owner_.inject(job);
}

void scheduler::worker::on_backlog(cell& receiver) {
  if (!receiver.claim().can_borrow()) {
    caf::resumable* const job = &shell::of(receiver);
    bool was_in_slot = queue.take_next_if(job);
    if (unready_backlogs_++ % slot_search_interval == 0)
      for (std::size_t i = 0; !was_in_slot && i < owner_.worker_count(); ++i)
        was_in_slot = owner_.workers_[i].load(std::memory_order_acquire)->queue.take_next_if(job);
    // It stays on this worker: a receiver that runs beside its sender slows both down.
    if (was_in_slot) {
      shell::mark_queued(*job);
      exec_later(job);
    }
  }
  if (extra_.on_backlog(receiver) && this_worker.running) this_worker.yields_to = &receiver;
}

inline void scheduler::worker::count_slice() noexcept {
  since_injected_ += this_worker.handled;
  handled.store(handled.load(std::memory_order_relaxed) + this_worker.handled,
                std::memory_order_relaxed);
}

[[gnu::noinline]] void scheduler::worker::take_backlogs() {
  for (const auto& [receiver, reference] : owner_.take_backlogs()) extra_.on_backlog(*receiver);
}

[[gnu::noinline]] void scheduler::worker::run_extra_slices() {
  const tick begin = owner_.home_.clock.now();
  while (!owner_.stopping_.load(std::memory_order_relaxed) && !abandoned.load()) {
    epoch.store(epoch.load(std::memory_order_relaxed) + 2, std::memory_order_relaxed);
    run_deferred_tasks();
    if (!extra_.run_next()) return;
    count_slice();
    if (this_worker.after && !defers_end_of_slice(true)) finish_deferred_work();
    // In a long round, idle workers take over the jobs that wait.
    if (owner_.home_.clock.now() == begin || queue.empty() ||
        owner_.sleepers_.load(std::memory_order_relaxed) == 0)
      continue;
    if (caf::resumable* const waiting = queue.take_next()) requeue(waiting);
    else owner_.wake_one();
  }
}

inline void scheduler::worker::check_sockets(bool has_job) {
  io_poller* const sockets = owner_.poller();
  if (sockets && (since_injected_ >= injection_interval || sockets->needs_worker() ||
                  !deferred.empty())) [[unlikely]]
    share_time_with(*sockets, has_job);
}

inline void scheduler::worker::run_job(caf::resumable* job) {
  for (;;) {
    has_filled_slot_ = false;
    this_worker.job_owns_itself = false;
    this_worker.handled = 1;
    if (extra_.is_active()) [[unlikely]]
      extra_.before_regular_slice(*job);
    const bool has_work =
        times_.resume(*job, *this, owner_.max_throughput()) == caf::resumable::resume_later;
    streak_ += this_worker.handled;
    count_slice();
    const bool has_round =
        extra_.is_active() &&
        extra_.after_regular_slice(has_work ? job : nullptr, owner_.home_.clock.now());
    if (has_work && !has_round) check_sockets(true);
    // With no other work the job continues, and no other worker needs to be woken.
    const bool goes_on = has_work && !has_round && queue.empty() && spawned.empty() &&
                         !owner_.injected_count_.load(std::memory_order_relaxed) &&
                         !owner_.stopping_.load(std::memory_order_relaxed) && !abandoned.load();
    if (this_worker.after && !defers_end_of_slice(goes_on)) finish_deferred_work();
    if (goes_on) {
      epoch.store(epoch.load(std::memory_order_relaxed) + 2, std::memory_order_relaxed);
      continue;
    }
    if (has_work) {
      shell::mark_queued(*job);
      if (!queue.push(job)) owner_.inject(job);
    } else if (!this_worker.job_owns_itself) {
      caf::intrusive_ptr_release(job);
    }
    if (has_round) [[unlikely]]
      run_extra_slices();
    return;
  }
}

void scheduler::worker::run() {
  using steady = std::chrono::steady_clock;
  while (caf::resumable* job = next()) {
    if (owner_.has_backlogs_.load(std::memory_order_relaxed)) [[unlikely]]
      take_backlogs();
    steady::time_point timed_since;
    // Deferred until now: the next job is usually the one that waited, and needs no other worker.
    if (queue.ring_empty()) {
      passed_over_ = 0;
    } else {
      if (early_wake_.should_wake()) owner_.wake_one();
      else if (passed_over_ > 0) ask_for_help();
      ++passed_over_;
      if (passed_over_ == 1 && early_wake_.should_time()) timed_since = steady::now();
    }
    epoch.store(epoch.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
    run_job(job);
    epoch.store(epoch.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
    if (timed_since != steady::time_point{}) early_wake_.on_timed(steady::now() - timed_since);
  }
  give_away_work();
  // The thread that woke this worker before it left needs another worker.
  if (owner_.injected_count_.load(std::memory_order_seq_cst)) owner_.wake_one();
}

void scheduler::worker::give_away_work() {
  while (extra_.is_active()) extra_.clear();
  finish_deferred_work();
  while (caf::resumable* job = queue.take_next()) owner_.inject(job);
  while (caf::resumable* const job = spawned.pop()) owner_.inject(job);
  while (caf::resumable* job = queue.pop()) owner_.inject(job);
}

/// `goes_on`: the job that has just run continues with another slice.
bool scheduler::worker::defers_end_of_slice(bool goes_on) {
  if (goes_on) return ++put_off_ < most_put_off;
  const auto& clock = owner_.home_.clock;
  if (queue.empty() || ++put_off_ >= max_deferring_jobs || this_worker.after_since != clock.now())
    return false;
  // The clock thread does the work if the next handler does not return.
  if (owner_.clock_asleep_.load(std::memory_order_relaxed)) owner_.clock_parker_.wake();
  return true;
}

void scheduler::worker::finish_deferred_work() {
  put_off_ = 0;
  end_of_slice();
}

inline caf::resumable* scheduler::worker::next() {
  check_sockets(false);
  if (since_injected_ >= injection_interval) {
    since_injected_ = 0;
    if (caf::resumable* job = take_injected()) return job;
  }
  if (streak_ < slot_streak)
    if (caf::resumable* job = queue.take_next()) return job;
  return next_behind_slot();
}

caf::resumable* scheduler::worker::next_behind_slot() {
  while (caf::resumable* const job = spawned.pop()) {
    if (streak_ < slot_streak && !queue.ring_empty()) return job;
    share(job);
  }
  if (std::exchange(streak_, 0) >= slot_streak) displacing_streaks_ = queue.capacity;
  else if (displacing_streaks_ > 0) --displacing_streaks_;
  for (;;) {
    if (owner_.stopping_.load(std::memory_order_acquire) ||
        abandoned.load(std::memory_order_relaxed))
      return nullptr;
    if (should_rest.load(std::memory_order_relaxed)) [[unlikely]] {
      rest();
      continue;
    }
    if (caf::resumable* job = queue.pop()) return job;
    if (caf::resumable* job = queue.take_next()) return job;
    if (caf::resumable* const job = spawned.pop()) return job;
    if (this_worker.after) {  // the jobs that it waited for were stolen
      finish_deferred_work();
      continue;
    }
    if (caf::resumable* job = take_injected()) return job;
    if (extra_.is_active()) {
      extra_.clear();
      continue;
    }
    if (caf::resumable* job = search()) return job;
    if (owner_.do_sockets_need_worker()) serve(*owner_.poller(), std::chrono::steady_clock::now());
    else if (caf::resumable* job = sleep()) return job;
  }
}

caf::resumable* scheduler::worker::search() {
  owner_.searching_.fetch_add(1, std::memory_order_seq_cst);
  caf::resumable* job = nullptr;
  bool has_sockets = false;
  for (int round = 0, rounds = search_budget_.rounds(); round < rounds && !job; ++round) {
    job = steal();
    if (!job) job = take_injected();
    has_sockets = !job && owner_.do_sockets_need_worker();
    if (has_sockets) break;
    if (job) search_budget_.on_success(round);
    else
      for (int i = 0; i < 16; ++i) spin_pause();
  }
  if (!job && !has_sockets) search_budget_.on_failure();
  const bool last = owner_.searching_.fetch_sub(1, std::memory_order_seq_cst) == 1;
  // Threads that added work during the search woke no worker: if work is left, wake the next one.
  if (job && last && (!queue.ring_empty() || owner_.injected_count_.load())) owner_.wake_one();
  return job;
}

/// Parks until this worker is woken, or a socket is ready. Returns a job if the final check finds
/// one.
caf::resumable* scheduler::worker::sleep() {
  owner_.home_.count_messages(mark);
  io_poller* const sockets = begin_polling();
  owner_.sleepers_.fetch_or(bit(), std::memory_order_seq_cst);
  caf::resumable* job = steal();
  if (!job) job = take_injected();
  const bool is_idle =
      !job && !owner_.stopping_.load(std::memory_order_seq_cst) && !owner_.do_sockets_need_worker();
  if (is_idle && !sockets) {
    park.wait(nullptr);
    return nullptr;
  }
  std::size_t tasks = 0;
  if (is_idle) park.wait_elsewhere(sockets->interrupter(), [&] { tasks = sockets->wait(); });
  // If our bit is already cleared, a wake is pending: consume it.
  if (!(owner_.sleepers_.fetch_and(~bit(), std::memory_order_seq_cst) & bit())) park.wait(nullptr);
  if (sockets) end_polling(*sockets, tasks);
  return job;
}

/// Parks although there is work. `wake_one` leaves this worker alone while enough others are awake.
[[gnu::noinline]] void scheduler::worker::rest() {
  should_rest.store(false, std::memory_order_relaxed);
  ++owner_.rests_;
  run_deferred_tasks();
  give_away_work();
  owner_.home_.count_messages(mark);
  owner_.sleepers_.fetch_or(bit(), std::memory_order_seq_cst);
  owner_.wake_for_waiting_work();  // the others may all have gone to sleep
  park.wait(nullptr);
}

caf::resumable* scheduler::worker::steal() {
  std::array<caf::resumable*, run_queue<caf::resumable>::capacity / 2> loot;
  const std::size_t count = owner_.count_.load(std::memory_order_acquire);
  for (std::size_t k = 1; k < count; ++k) {
    worker* victim = owner_.workers_[(id_ + k) % count].load(std::memory_order_acquire);
    const std::size_t n = victim ? victim->queue.steal(loot) : 0;
    for (std::size_t i = 1; i < n; ++i)
      if (!queue.push(loot[i])) owner_.inject(loot[i]);
    if (n) return loot[0];
  }
  return nullptr;
}

caf::resumable* scheduler::worker::take_injected() {
  std::array<caf::resumable*, 32> batch;
  // What does not fit into the ring would only go back to the end of the injection queue.
  const std::size_t room = 1 + queue.capacity - queue.ring_size();
  const std::size_t n = owner_.take_injected(std::span{batch}.first(std::min(room, batch.size())));
  for (std::size_t i = 1; i < n; ++i) share(batch[i]);
  return n ? batch[0] : nullptr;
}

}  // namespace coppice::detail
