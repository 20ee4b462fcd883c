// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/io_poller_private.hpp>

#include <coppice/actors/result.hpp>

#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <span>
#include <string>
#include <system_error>
#include <utility>

namespace coppice::detail {

namespace {

/// For one poll, and for one turn of the standby thread.
constexpr std::size_t io_batch_size = 64;
/// No source has the number 0.
constexpr std::uint64_t interrupter_key = 0;

void reset_eventfd(int descriptor) noexcept {
  eventfd_t ignored = 0;
  ::eventfd_read(descriptor, &ignored);
}

/// Among many connections, each one has left the cache since its last event.
void prefetch_waiter(const io_waiter& who) noexcept {
  constexpr std::uintptr_t line_bytes = 64, lines = 10;
  for (std::uintptr_t i = 0; i < lines; ++i)
    __builtin_prefetch(
        reinterpret_cast<const void*>(reinterpret_cast<std::uintptr_t>(&who) + i * line_bytes), 1);
}

[[noreturn]] void refuse_poller(int code) {
  throw bad_result{
      error{errc::limit, "sockets cannot be polled: " + std::generic_category().message(code) +
                             "; raise `ulimit -n` or LimitNOFILE"}};
}

}  // namespace

io_poller::descriptor::descriptor(int opened) : number(opened) {
  if (number < 0) refuse_poller(errno);
}

io_poller::descriptor::~descriptor() { ::close(number); }

io_poller::io_poller(io_workers* workers)
    : epoll_(::epoll_create1(EPOLL_CLOEXEC)),
      interrupter_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      standby_bell_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
      workers_(workers) {
  // Level-triggered, so that a `poll` cannot take the interrupt away from a `wait`.
  epoll_event wanted{EPOLLIN, {.u64 = interrupter_key}};
  if (::epoll_ctl(epoll_.number, EPOLL_CTL_ADD, interrupter_.number, &wanted) != 0)
    refuse_poller(errno);
  if (!workers_) call_standby();
}

// ---- tasks --------------------------------------------------------------------------------------

std::size_t io_poller::enqueue(std::shared_ptr<io_waiter>& who, io_event what, bool is_costly) {
  if (is_closed_) return 0;
  if (is_costly) {
    costly_.push_back({std::move(who), what});
    ring_standby();
    return 0;
  }
  ready_.push_back({std::move(who), what});
  if (ready_.size() == 1) needs_.fetch_or(tasks);
  return ready_.size();
}

void io_poller::announce(std::size_t waiting) {
  if (waiting == 0) return;
  if (workers_) workers_->on_task(waiting);
  if (is_neglected_.load()) ring_standby();
}

void io_poller::post(io_task task) {
  std::unique_lock lock{mutex_};
  const std::size_t waiting = enqueue(task.who, task.what, false);
  lock.unlock();
  announce(waiting);
}

bool io_poller::run_first(std::deque<io_task>& queue) {
  std::unique_lock lock{mutex_};
  if (queue.empty()) return false;
  const io_task next = std::move(queue.front());
  queue.pop_front();
  if (&queue == &ready_) {
    begun_.store(tasks_begun() + 1, std::memory_order_relaxed);
    if (ready_.empty()) needs_.fetch_and(poll_request);
  }
  if (!queue.empty()) prefetch_waiter(*queue.front().who);
  lock.unlock();
  next.who->on_ready(next.what);
  return true;
}

void io_poller::close() {
  std::deque<io_task> ready, costly;  // destroyed without the lock
  const std::lock_guard lock{mutex_};
  is_closed_ = true;
  ready.swap(ready_);
  costly.swap(costly_);
  needs_.store(0);
}

std::size_t io_poller::collect_for_worker(int timeout_ms) {
  if (is_poll_requested()) needs_.fetch_and(tasks);
  if (is_neglected_.load()) is_neglected_.store(false);
  const std::size_t count = collect(timeout_ms);
  polled_at_.store(std::chrono::steady_clock::now(), std::memory_order_relaxed);
  return count;
}

std::size_t io_poller::collect(int timeout_ms) {
  std::array<epoll_event, io_batch_size> events;
  const int count = ::epoll_wait(epoll_.number, events.data(), io_batch_size, timeout_ms);
  if (count <= 0) return 0;
  const std::lock_guard lock{mutex_};
  const std::size_t before = ready_.size();
  for (const epoll_event& event : std::span{events}.first(static_cast<std::size_t>(count))) {
    const std::uint64_t key = event.data.u64;
    if (key == interrupter_key) {
      if (timeout_ms != 0) reset_eventfd(interrupter_.number);
      continue;
    }
    io_source* const source = sources_[static_cast<std::uint32_t>(key)];
    if (!source || source->number_ != key >> 32) continue;
    const auto has = [&event](std::uint32_t flags) { return (event.events & flags) != 0; };
    constexpr std::uint32_t broken = EPOLLHUP | EPOLLERR, special = broken | EPOLLRDHUP | EPOLLPRI;
    if (has(special)) source->has_short_reads_.store(true);
    for (const io_event what : {io_event::input, io_event::output}) {
      if (!has(what == io_event::input ? EPOLLIN | special : EPOLLOUT | broken)) continue;
      ++source->side(what).changes;
      source->release_waiter(what);
    }
  }
  return ready_.size() - before;
}

// ---- the standby thread -------------------------------------------------------------------------

void io_poller::ring_standby() noexcept {
  if (!is_bell_ringing_.exchange(true)) ::eventfd_write(standby_bell_.number, 1);
}

void io_poller::call_standby() noexcept {
  if (!is_neglected_.exchange(true) || has_tasks()) ring_standby();
}

bool io_poller::stand_by() {
  reset_eventfd(standby_bell_.number);
  is_bell_ringing_.store(false);
  if (is_neglected_.load()) {
    collect(0);
    for (std::size_t i = 0; i < io_batch_size && run_next();) ++i;
    if (has_tasks()) ring_standby();
  }
  if (run_first(costly_)) ring_standby();
  return is_neglected_.load();
}

// ---- sources ------------------------------------------------------------------------------------

io_source::io_source(io_poller& poller, int descriptor) : poller_(poller), descriptor_(descriptor) {
  const auto index = static_cast<std::uint32_t>(descriptor);
  side(io_event::output).changes = 1;  // a new socket has room
  {
    const std::lock_guard lock{poller_.mutex_};
    if (index >= poller_.sources_.size()) poller_.sources_.resize(std::size_t{index} + 1);
    poller_.sources_[index] = this;
    number_ = poller_.last_source_ = std::max<std::uint32_t>(poller_.last_source_ + 1, 1);
  }
  epoll_event wanted{EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLPRI | EPOLLET,
                     {.u64 = std::uint64_t{number_} << 32 | index}};
  if (::epoll_ctl(poller_.epoll_.number, EPOLL_CTL_ADD, descriptor, &wanted) != 0) failure_ = errno;
}

io_source::~io_source() {
  // Closing the descriptor would not remove it while a forked child still has a copy.
  ::epoll_ctl(poller_.epoll_.number, EPOLL_CTL_DEL, descriptor_, nullptr);
  const std::lock_guard lock{poller_.mutex_};
  poller_.sources_[static_cast<std::size_t>(descriptor_)] = nullptr;
}

std::size_t io_source::release_waiter(io_event of) {
  std::shared_ptr<io_waiter>& waiter = side(of).waiter;
  return waiter ? poller_.enqueue(waiter, of, of == io_event::input && is_costly_.load()) : 0;
}

void io_source::wait(io_event what, std::shared_ptr<io_waiter> who) {
  direction& awaited = side(what);
  std::unique_lock lock{poller_.mutex_};
  awaited.waiter.swap(who);
  if (awaited.changes.load() == awaited.exhausted_at && failure_ == 0) return;
  const std::size_t waiting = release_waiter(what);
  lock.unlock();
  poller_.announce(waiting);
}

}  // namespace coppice::detail
