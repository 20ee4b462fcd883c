// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/single/detail/lease_manager.hpp>

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>

namespace coppice::detail {

lease_watchdog::~lease_watchdog() {
  if (!thread_.joinable()) return;
  over_ = true;
  ::eventfd_write(changed_, 1);
  thread_.join();
  ::close(changed_);
}

void lease_watchdog::add(lease_ptr x) {
  const std::lock_guard lock{mutex_};
  std::erase_if(all_, [](const lease_ptr& c) { return c->over.load(); });
  all_.push_back(std::move(x));
  if (!thread_.joinable()) {
    changed_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    thread_ = std::thread{[this] { run(); }};
  }
  ::eventfd_write(changed_, 1);
}

/// Uses a clock that runs during suspend, so a process that resumes too late terminates at once.
void lease_watchdog::run() {
  const int alarm = ::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
  while (!over_) {
    lease_time next = 0;
    {
      const std::lock_guard lock{mutex_};
      for (const lease_ptr& c : all_) {
        const lease_time until = c->until.load(std::memory_order_acquire);
        if (c->over) continue;
        if (boot_time() >= until) end_(c->path);
        else if (next == 0 || until < next) next = until;
      }
    }
    itimerspec at{};
    at.it_value = {next / 1'000, next % 1'000 * 1'000'000};
    ::timerfd_settime(alarm, TFD_TIMER_ABSTIME, &at, nullptr);
    pollfd both[] = {{alarm, POLLIN, 0}, {changed_, POLLIN, 0}};
    ::poll(both, 2, -1);
    std::uint64_t count = 0;
    while (::read(changed_, &count, sizeof count) > 0) continue;
  }
  ::close(alarm);
}

}  // namespace coppice::detail
