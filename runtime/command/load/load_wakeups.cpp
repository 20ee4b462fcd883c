// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_wakeups_private.hpp>

#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <system_error>

namespace coppice::command::load {

wakeups::wakeups() {
  sigset_t handled;
  sigemptyset(&handled);
  for (const int number : {SIGINT, SIGTERM, SIGPIPE}) sigaddset(&handled, number);
  signals_.reset(::signalfd(-1, &handled, SFD_CLOEXEC | SFD_NONBLOCK));
  if (signals_) timer_.reset(::timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC));
  if (!timer_) {
    const int code = errno;
    throw std::system_error{code, std::generic_category(), "cannot watch signals and timers"};
  }
  ::pthread_sigmask(SIG_BLOCK, &handled, &previous_mask_);
}

wakeups::~wakeups() {
  // A signal that is still pending would end the process without its exit code.
  while (take_signal() != 0) {
  }
  ::pthread_sigmask(SIG_SETMASK, &previous_mask_, nullptr);
}

int wakeups::take_signal() const noexcept {
  signalfd_siginfo received{};
  while (::read(signals_.get(), &received, sizeof received) > 0)
    if (received.ssi_signo != SIGPIPE) return static_cast<int>(received.ssi_signo);
  return 0;
}

void wakeups::set_timer(std::chrono::nanoseconds delay) const noexcept {
  const std::int64_t count = std::max<std::int64_t>(delay.count(), 1);  // 0 would disarm the timer
  const itimerspec setting{{}, {count / 1'000'000'000, count % 1'000'000'000}};
  ::timerfd_settime(timer_.get(), 0, &setting, nullptr);
}

}  // namespace coppice::command::load
