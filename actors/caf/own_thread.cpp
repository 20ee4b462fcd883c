// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/own_thread_private.hpp>

#include <coppice/actors/caf/shell_private.hpp>
#include <coppice/actors/detail/processors.hpp>

#include <sched.h>
#include <unistd.h>

#include <caf/detail/set_thread_name.hpp>

namespace coppice::detail {

namespace {

/// How long a dedicated thread spins for the next event before it sleeps; see `busy_wait`.
constexpr std::chrono::microseconds own_thread_look{50};

}  // namespace

// With a single processor, spinning would keep the sender from running.
scheduler::own_thread::own_thread(scheduler& owner)
    : execution_unit(&owner.system()),
      owner_(owner),
      times_(owner.home_),
      how_(usable_processors() > 1 ? busy_wait::duration{own_thread_look}
                                   : busy_wait::duration::zero()) {}

scheduler::own_thread::~own_thread() {
  if (!thread_.joinable()) return;
  quit();
  thread_.join();
}

result<void> scheduler::own_thread::begin() {
  return start_thread(thread_, [this] {
    caf::detail::set_thread_name("coppice.own");
    announce_thread(owner_.system());
    this_worker.home = &owner_.home_;
    this_worker.unit = this;
    this_worker.mark = &mark;
    mark.thread = ::gettid();
    run();
    owner_.home_.count_messages(mark);
    this_worker = {};
    owner_.system().thread_terminates();
    ended.store(true, std::memory_order_release);
  });
}

void scheduler::own_thread::wake() noexcept {
  wanted_.store(true);
  park_.wake();
}

void scheduler::own_thread::quit() noexcept {
  quitting_.store(true);
  park_.wake();
}

void scheduler::own_thread::run() {
  for (;;) {
    // Work scheduled before the stop still runs: it may be the cell's own termination.
    if (!wanted_.exchange(false)) {
      if (quitting_.load()) return;
      owner_.home_.count_messages(mark);
      wait_for_next();
      continue;
    }
    for (bool again = true; again && !this_worker.cell_ended;) {
      again = times_.resume(shell::of(*cell_), *this, owner_.max_throughput()) ==
              caf::resumable::resume_later;
      if (this_worker.after) end_of_slice();
    }
    if (this_worker.cell_ended) return;
  }
}

void scheduler::own_thread::wait_for_next() noexcept {
  using clock = std::chrono::steady_clock;
  const auto since = clock::now();
  for (const auto look = how_.now(); !park_.is_woken() && clock::now() - since < look;)
    ::sched_yield();  // runnable threads go first
  park_.wait(nullptr);
  how_.came_after(clock::now() - since);
}

// ---- the scheduler's dedicated threads ----------------------------------------------------------

cell_ptr scheduler::make_with_own_thread(const std::function<cell_ptr()>& make) {
  // Destroyed outside the lock: an actor's arguments are destroyed with it, and may send to an
  // actor that has a dedicated thread.
  std::vector<std::unique_ptr<own_thread>> ended;
  std::lock_guard lock{own_guard_};
  for (auto at = own_threads_.begin(); at != own_threads_.end();) {
    if (at->second->ended.load(std::memory_order_acquire)) {
      ended.push_back(std::move(at->second));
      at = own_threads_.erase(at);
    } else {
      ++at;
    }
  }
  if (own_threads_.size() >= options_.own_threads)
    throw bad_result{
        error{errc::limit,
              "all dedicated actor threads are in use; raise system_options::own_threads, or "
              "actors.own_threads in the cluster file"}};
  auto thread = std::make_unique<own_thread>(*this);
  if (auto begun = thread->begin(); !begun)
    throw bad_result{
        error{errc::limit, "the actor could not get a dedicated thread", {}, begun.error().why()}};
  cell_ptr x = make();
  thread->adopt(x);
  own_threads_.emplace(x.get(), std::move(thread));
  return x;
}

void scheduler::run_on_own_thread(cell& x) {
  if (stopping_.load()) {  // its thread may have exited; `stop` runs what is left
    inject(&shell::of(x));
    return;
  }
  std::lock_guard lock{own_guard_};
  own_threads_.at(&x)->wake();
}

}  // namespace coppice::detail
