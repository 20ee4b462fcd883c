// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/threads_private.hpp>

#include <coppice/actors/detail/signal_stack_private.hpp>

#include <linux/futex.h>
#include <sys/eventfd.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <exception>
#include <string>
#include <utility>

namespace coppice::detail {

bool parker::wait(const std::chrono::nanoseconds* limit) noexcept {
  timespec time{};
  if (limit) {
    time.tv_sec = static_cast<time_t>(limit->count() / 1'000'000'000);
    time.tv_nsec = static_cast<long>(limit->count() % 1'000'000'000);
  }
  for (;;) {
    std::uint32_t before = none;
    token_.compare_exchange_strong(before, asleep, std::memory_order_acquire);
    if (before == woken) break;
    const long r = syscall(SYS_futex, &token_, FUTEX_WAIT_PRIVATE, asleep, limit ? &time : nullptr,
                           nullptr, 0);
    if (r < 0 && errno == ETIMEDOUT)
      return token_.exchange(none, std::memory_order_acquire) == woken;
  }
  token_.store(none, std::memory_order_relaxed);
  return true;
}

void parker::wake() noexcept {
  const std::uint32_t before = token_.exchange(woken, std::memory_order_acq_rel);
  if (before == asleep) syscall(SYS_futex, &token_, FUTEX_WAKE_PRIVATE, 1, nullptr, nullptr, 0);
  if (before == elsewhere) ::eventfd_write(interrupter_.load(std::memory_order_relaxed), 1);
}

result<void> start_thread(std::thread& into, std::function<void()> body) {
  try {
    into = std::thread{[run = std::move(body)] {
      const signal_stack for_overflows;
      run();
    }};
    return {};
  } catch (const std::exception& e) {
    return thread_start_error(e);
  }
}

error thread_start_error(const std::exception& cause) {
  return error{errc::limit,
               "no thread could be started (" + std::string{cause.what()} +
                   "): raise the process's thread limit (ulimit -u, TasksMax of its service, "
                   "pids.max of its container) or memory limit, or use fewer threads"};
}

}  // namespace coppice::detail
