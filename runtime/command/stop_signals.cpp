// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/stop_signals.hpp>

#include <coppice/runtime/node/signal_rules_private.hpp>

#include <atomic>

namespace coppice::command {

namespace {

using signal_time = std::chrono::steady_clock::time_point;

// Process-wide, like signals.
std::atomic<int> first_signal_number{0};
std::atomic<signal_time> first_signal_time{};

void on_stop_signal(int number) {
  const signal_time now = std::chrono::steady_clock::now();
  // The time is set first, because another thread may handle the duplicate meanwhile.
  signal_time unset{};
  first_signal_time.compare_exchange_strong(unset, now);
  int first = 0;
  if (first_signal_number.compare_exchange_strong(first, number) ||
      first_signal{first, first_signal_time}.is_duplicate(number, now))
    return;
  ::signal(number, SIG_DFL);
  ::raise(number);  // delivered when this handler returns
}

}  // namespace

bool first_signal::is_duplicate(int later, signal_time now) const noexcept {
  return later == number && now - at < signal_rules::echo;
}

stop_signals::stop_signals(std::initializer_list<int> numbers) {
  first_signal_number = 0;
  first_signal_time = signal_time{};
  struct sigaction ours {};
  ours.sa_handler = &on_stop_signal;
  ours.sa_flags = SA_RESTART;
  for (const int number : numbers) ::sigaction(number, &ours, &previous_[number]);
}

stop_signals::~stop_signals() {
  for (const auto& [number, before] : previous_) ::sigaction(number, &before, nullptr);
}

int stop_signals::received() noexcept { return first_signal_number; }

}  // namespace coppice::command
