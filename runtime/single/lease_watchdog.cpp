// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/single/detail/lease_manager.hpp>

#include <poll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>

namespace coppice::detail {

namespace {

/// An idle singleton has 2 s to be destroyed. They are counted in steps, so that another pause of
/// the process does not use them up.
constexpr lease_time late_check_interval = 100;
constexpr int max_late_checks = 20;

}  // namespace

lease_watchdog::~lease_watchdog() {
  if (!thread_.joinable()) return;
  over_ = true;
  ::eventfd_write(changed_, 1);
  thread_.join();
  ::close(changed_);
}

void lease_watchdog::add(lease_ptr x) {
  const std::lock_guard lock{mutex_};
  std::erase_if(all_, [](const watched& w) { return w.held->over.load(); });
  all_.push_back({std::move(x)});
  if (!thread_.joinable()) {
    changed_ = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    thread_ = std::thread{[this] { run(); }};
  }
  ::eventfd_write(changed_, 1);
}

lease_time lease_watchdog::check(watched& x) const {
  held_lease& held = *x.held;
  const lease_time now = boot_time();
  const lease_time due =
      x.late_checks > 0 ? x.check_at : held.until.load(std::memory_order_acquire);
  if (held.over) return 0;
  if (now < due) return due;
  const bool is_idle = held.revoke();
  if (is_idle && x.late_checks++ < max_late_checks) return x.check_at = now + late_check_interval;
  end_(held.path +
       (is_idle
            ? " was not destroyed within 2 s after its lease expired, because its destructor "
              "or all workers are blocked"
            : " was not idle when its lease expired, because the process was paused or the "
              "lease was not renewed; it was running a handler, or has children, subscriptions or "
              "connections"));
  return 0;
}

/// Uses a clock that runs during suspend, so a process that resumes too late notices it at once.
void lease_watchdog::run() {
  const int alarm = ::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
  while (!over_) {
    lease_time next = 0;
    {
      const std::lock_guard lock{mutex_};
      for (watched& each : all_)
        if (const lease_time due = check(each); due != 0 && (next == 0 || due < next)) next = due;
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
