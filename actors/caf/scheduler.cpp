// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/scheduler_private.hpp>

#include <coppice/actors/caf/own_thread_private.hpp>
#include <coppice/actors/caf/shell_private.hpp>
#include <coppice/actors/caf/worker_private.hpp>
#include <coppice/actors/detail/processors.hpp>

#include <algorithm>
#include <bit>
#include <utility>

#include <caf/detail/set_thread_name.hpp>
#include <caf/scoped_actor.hpp>
#include <caf/send.hpp>

namespace coppice::detail {

namespace {

/// After a spare worker could not be started the next one is tried so much later.
constexpr tick spare_retry_ms = 1'000;

}  // namespace

scheduler::scheduler(caf::actor_system& system)
    : scheduler_base(system),
      home_(*static_cast<const caf_config&>(system.config()).home),
      options_(*static_cast<const caf_config&>(system.config()).options) {}

scheduler::~scheduler() = default;

void scheduler::inject(std::span<caf::resumable* const> jobs) {
  if (jobs.empty()) return;
  inject_without_waking(jobs);
  wake_one();
}

std::size_t scheduler::inject_without_waking(std::span<caf::resumable* const> jobs) {
  for (caf::resumable* const job : jobs) shell::mark_queued(*job);
  const std::lock_guard lock{inject_guard_};
  injected_.insert(injected_.end(), jobs.begin(), jobs.end());
  injected_count_.store(injected_.size(), std::memory_order_seq_cst);
  return injected_.size();
}

void scheduler::wake_for_waiting_work() noexcept {
  const io_poller* const sockets = poller();
  if (injected_count_.load(std::memory_order_seq_cst) > 0 || (sockets && sockets->has_tasks()))
    wake_one();
}

std::size_t scheduler::take_injected(std::span<caf::resumable*> into) {
  if (injected_count_.load(std::memory_order_seq_cst) == 0) return 0;
  std::lock_guard lock{inject_guard_};
  std::size_t n = 0;
  while (n < into.size() && !injected_.empty()) {
    into[n++] = injected_.front();
    injected_.pop_front();
  }
  injected_count_.store(injected_.size(), std::memory_order_seq_cst);
  return n;
}

void scheduler::on_backlog(cell& receiver) {
  if (!receiver.claim().can_borrow()) return;
  const std::lock_guard lock{backlogs_mutex_};
  if (!stopping_.load() && backlogs_.size() < fairness<cell_ptr>::max_receivers &&
      backlogs_.try_emplace(&receiver, &receiver).second)
    has_backlogs_.store(true, std::memory_order_relaxed);
}

std::unordered_map<cell*, cell_ptr> scheduler::take_backlogs() {
  const std::lock_guard lock{backlogs_mutex_};
  has_backlogs_.store(false, std::memory_order_relaxed);
  return std::exchange(backlogs_, {});
}

void scheduler::wake_one() noexcept {
  if (searching_.load(std::memory_order_seq_cst) != 0) return;
  for (;;) {
    const std::uint64_t sleeping = sleepers_.load(std::memory_order_seq_cst);
    if (!sleeping) {
      if (clock_asleep_.load(std::memory_order_relaxed)) clock_parker_.wake();
      return;
    }
    if (const std::uint32_t most = max_awake_.load(std::memory_order_relaxed);
        most != worker_limit::none && awake_workers() >= most)
      return;
    const std::uint64_t parked = sleeping & ~polling_worker_.load(std::memory_order_relaxed);
    const int i = std::countr_zero(parked ? parked : sleeping);
    const std::uint64_t bit = std::uint64_t{1} << i;
    if (sleepers_.fetch_and(~bit, std::memory_order_seq_cst) & bit) {
      workers_[static_cast<std::size_t>(i)].load(std::memory_order_acquire)->park.wake();
      return;
    }
  }
}

result<void> scheduler::add_worker() {
  std::lock_guard lock{grow_guard_};
  if (stopping_.load()) return error{errc::stopped, "the system stops"};
  if (!left_.empty()) {
    worker& again = *left_.back();
    again.ended.store(false);
    again.abandoned.store(false);
    if (auto begun = again.begin(); !begun) {
      again.ended.store(true);
      return begun;
    }
    left_.pop_back();
    return {};
  }
  const std::size_t n = count_.load();
  if (n == max_workers) return error{errc::limit, "the limit of 64 workers is reached"};
  auto w = std::make_unique<worker>(*this, n);
  // Before it begins: others may wake it at once.
  workers_[n].store(w.get(), std::memory_order_release);
  if (auto begun = w->begin(); !begun) {
    workers_[n].store(nullptr);
    return begun;
  }
  static_cast<void>(w.release());
  count_.store(n + 1, std::memory_order_release);
  return {};
}

result<void> scheduler::start() {
  home_.clock.rouse = [this] { clock_parker_.wake(); };
  home_.clock.set(home_.clock.read());
  home_.clock.sleeping(false);
  const unsigned spare = std::min<unsigned>(options_.spare_workers, max_workers - 1);
  const unsigned n = std::clamp(options_.workers ? options_.workers : usable_processors(), 1u,
                                static_cast<unsigned>(max_workers) - spare);
  for (unsigned i = 0; i < n; ++i)
    if (auto added = add_worker(); !added) return added;
  return start_thread(clock_thread_, [this] {
    caf::detail::set_thread_name("coppice.clock");
    run_clock();
  });
}

std::size_t scheduler::awake_workers() const noexcept {
  const std::size_t n = count_.load(std::memory_order_acquire);
  std::size_t awake =
      n - static_cast<std::size_t>(std::popcount(sleepers_.load(std::memory_order_seq_cst)));
  for (std::size_t i = 0; awake && i < n; ++i)
    if (workers_[i].load(std::memory_order_acquire)->ended.load(std::memory_order_relaxed)) --awake;
  return awake;
}

void scheduler::wait_until_idle(tick until) const {
  while (!all_asleep() && home_.clock.read() < until)
    std::this_thread::sleep_for(std::chrono::microseconds{100});
}

/// Whether the clock thread has no thread to look after.
bool scheduler::is_idle() {
  return max_awake_.load() == worker_limit::none && all_asleep() && are_sockets_attended() &&
         guests_->all_out();
}

void scheduler::run_clock() {
  using namespace std::chrono_literals;
  bool was_woken_soon = false;
  while (!stopping_.load(std::memory_order_acquire)) {
    const tick now = home_.clock.read();
    home_.clock.set(now);
    home_.clock.fire(now);
    home_.overloads.advance(now);
    sample_saturation(now);
    limit_workers();
    look_after_workers(now);
    look_after_guests(now);
    look_after_sockets();
    look_for_stalls();
    // Otherwise each of many short bursts would wake this thread.
    if (std::exchange(was_woken_soon, false) || !is_idle()) {
      constexpr std::chrono::nanoseconds beat = 1ms;
      clock_parker_.wait(&beat);
      continue;
    }
    clock_asleep_.store(true, std::memory_order_seq_cst);
    home_.clock.sleeping(true);
    if (is_idle() && !stopping_.load(std::memory_order_seq_cst)) {
      // A thread that wakes a worker does not pay for waking the clock too, so look now and then
      // whether a handler has got stuck meanwhile.
      tick left = std::clamp<tick>(options_.stall_limit.count(), 10, 1'000);
      if (const auto next = home_.clock.next()) left = std::min(left, *next - home_.clock.read());
      const std::chrono::nanoseconds wait = std::chrono::milliseconds(std::max<tick>(left, 0));
      was_woken_soon = wait.count() > 0 && clock_parker_.wait(&wait) && home_.clock.read() == now;
    }
    clock_asleep_.store(false, std::memory_order_relaxed);
    home_.clock.set(home_.clock.read());
    home_.clock.sleeping(false);
  }
}

void scheduler::sample_saturation(tick now) {
  bool saturated = true;
  for (std::size_t i = 0; saturated && i < count_.load(std::memory_order_acquire); ++i) {
    const worker& w = *workers_[i].load(std::memory_order_acquire);
    saturated =
        w.ended.load(std::memory_order_relaxed) || w.epoch.load(std::memory_order_relaxed) & 1;
  }
  // After an idle sample the clock may have slept, so that interval never counts.
  if (saturated && saturated_at_)
    home_.saturated_time.fetch_add(now - *saturated_at_, std::memory_order_relaxed);
  saturated_at_ = saturated ? std::optional{now} : std::nullopt;
}

/// Call before `look_after_workers`, which notes the epochs.
void scheduler::limit_workers() {
  const auto now = std::chrono::steady_clock::now();
  worker_limit::sample seen{.elapsed = now - std::exchange(limit_sampled_at_, now),
                            .short_message = short_message_.load(std::memory_order_relaxed)};
  const std::size_t count = worker_count();
  for (std::size_t i = 0; i < count; ++i) {
    worker& w = *workers_[i].load(std::memory_order_acquire);
    const std::uint32_t handled = w.handled.load(std::memory_order_relaxed);
    const std::uint32_t messages = handled - std::exchange(w.seen_handled, handled);
    const std::uint64_t epoch = w.epoch.load(std::memory_order_relaxed);
    seen.messages += messages;
    seen.workers += messages > 0 ? 1 : 0;
    seen.has_long_job = seen.has_long_job || (epoch == w.seen_epoch && (epoch & 1));
  }
  const std::uint32_t most = limit_.on_tick(seen);
  if (limit_.is_flood() != is_flood_.load(std::memory_order_relaxed))
    is_flood_.store(limit_.is_flood(), std::memory_order_relaxed);
  if (most == worker_limit::none && max_awake_.load() == worker_limit::none) return;
  max_awake_.store(most);
  const std::uint64_t sleeping = sleepers_.load();
  for (std::size_t i = 0, awake = 0; i < count; ++i) {
    worker& w = *workers_[i].load(std::memory_order_acquire);
    const bool is_awake = !(sleeping >> i & 1) && !w.ended.load(std::memory_order_relaxed);
    w.should_rest.store(is_awake && most != worker_limit::none && ++awake > most,
                        std::memory_order_relaxed);
  }
  if (most == worker_limit::none) wake_one();
}

/// A worker in the same job as a millisecond ago keeps its next one waiting: give it away; and what
/// it has put off: do that. One that stays beyond the stall limit gets a spare beside it and leaves
/// when it returns.
void scheduler::look_after_workers(tick now) {
  for (std::size_t i = 0; i < count_.load(std::memory_order_acquire); ++i) {
    worker& w = *workers_[i].load(std::memory_order_acquire);
    if (w.ended.load(std::memory_order_acquire)) {
      if (!w.thread().joinable()) continue;
      w.thread().join();
      std::lock_guard lock{grow_guard_};
      left_.push_back(&w);
      --spares_;
      continue;
    }
    const std::uint64_t epoch = w.epoch.load(std::memory_order_relaxed);
    if (epoch != w.seen_epoch || !(epoch & 1)) {
      w.seen_at = now;
      w.seen_epoch = epoch;
      continue;
    }
    if (now - w.seen_at >= 2) {
      home_.overdue.run();
      w.deferred.take_each([this](io_task&& task) { poller()->post(std::move(task)); });
      w.spawned.drain([this](caf::resumable* job) { inject(job); });
      if (caf::resumable* job = w.queue.take_next()) inject(job);
      else if (!w.queue.ring_empty() || injected_count_.load()) wake_one();
    }
    if (now - w.seen_at >= options_.stall_limit.count()) add_spare(w, now);
  }
}

/// A guest's turn is much shorter than a tick, so one that lasts for two is stuck in a job.
void scheduler::look_after_guests(tick now) {
  bool is_stuck = false;
  guests_->each([&](const guest& each) {
    is_stuck = is_stuck || (each.inside.load(std::memory_order_acquire) &&
                            now - each.since.load(std::memory_order_relaxed) >= 2);
  });
  if (!is_stuck) return;
  home_.overdue.run();
  wake_for_waiting_work();
}

/// Called again and again while the worker stays away: a spare one may have come back meanwhile.
void scheduler::add_spare(worker& beside, tick now) {
  if (now < next_spare_at_ || spares_.load() >= options_.spare_workers ||
      beside.abandoned.exchange(true))
    return;
  const auto added = add_worker();
  if (added) {
    ++spares_;
    return;
  }
  beside.abandoned.store(false);
  if (added.error().code() == errc::stopped) return;  // nobody misses it
  next_spare_at_ = now + spare_retry_ms;
  if (options_.watch) options_.watch->on_missing_worker(added.error().message());
}

void scheduler::stop(const caf::actor& printer) {
  if (worker_count() > 0) {
    const caf::scoped_actor waiter{system(), /*hide=*/true};
    caf::anon_send_exit(printer, caf::exit_reason::user_shutdown);
    waiter->wait_for(printer);
  }
  stopping_.store(true, std::memory_order_seq_cst);
  take_backlogs();
  clock_parker_.wake();
  if (clock_thread_.joinable()) clock_thread_.join();
  const auto until = std::chrono::steady_clock::now() + stop_deadline_;
  const auto left = [&] {
    return std::max(std::chrono::nanoseconds{1},
                    std::chrono::duration_cast<std::chrono::nanoseconds>(
                        until - std::chrono::steady_clock::now()));
  };
  const std::size_t n = count_.load();
  for (std::size_t i = 0; i < n; ++i) {
    worker& w = *workers_[i].load();
    sleepers_.fetch_and(~(std::uint64_t{1} << i));
    w.park.wake();
    while (!w.ended.load(std::memory_order_acquire) && std::chrono::steady_clock::now() < until) {
      const auto wait = std::min(left(), std::chrono::nanoseconds{1'000'000});
      w.finished.wait(&wait);
    }
    if (w.ended.load(std::memory_order_acquire)) {
      if (w.thread().joinable()) w.thread().join();
    } else {
      w.thread().detach();
      ++stuck_at_stop_;
    }
  }
  {
    std::lock_guard lock{own_guard_};
    for (auto& [x, thread] : own_threads_) thread->quit();
    for (auto& [x, thread] : own_threads_) {
      while (!thread->ended.load(std::memory_order_acquire) &&
             std::chrono::steady_clock::now() < until)
        std::this_thread::yield();
      if (thread->ended.load(std::memory_order_acquire)) {
        thread->thread().join();
      } else {
        thread->thread().detach();
        ++stuck_at_stop_;
      }
    }
    if (!stuck_at_stop_) own_threads_.clear();
  }
  while (!guests_->all_out() && std::chrono::steady_clock::now() < until) std::this_thread::yield();
  if (!guests_->all_out()) ++stuck_at_stop_;
  if (!stuck_at_stop_) {
    // Only when all have been joined: a thief looks at every ring.
    for (std::size_t i = 0; i < n; ++i) delete workers_[i].exchange(nullptr);
    // A cell that has been told to end and has not come to it does so now, or it would leak. All
    // actors without a supervisor have ended, so there is an end to this; the limit is for safety.
    sleepers_.store(0);
    for (int slices = 1'000'000; slices > 0 && !injected_.empty(); --slices) {
      caf::resumable* job = injected_.front();
      injected_.pop_front();
      if (!shell::from(*job)) discard_job(job);
      else if (job->resume(nullptr, 1) == caf::resumable::resume_later) injected_.push_back(job);
    }
  }
  home_.clock.sleeping(true);
  home_.clock.rouse = nullptr;
}

}  // namespace coppice::detail
