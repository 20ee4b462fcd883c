// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/ref.hpp>

#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <ctime>
#include <list>
#include <stdexcept>
#include <string>
#include <utility>

namespace coppice::bench {

/// Estimates the CPU time of single actors, which the kernel cannot tell because actors share the
/// workers. A timer on each thread's CPU clock interrupts the thread, and charges the time since
/// the previous interrupt to the actor that is running. The sampler must outlive those threads.
class actor_sampler {
 public:
  /// Only before the first call of `sample_this_thread`.
  void watch(std::string name, const ref<>& actor) {
    watched_.emplace_back(std::move(name), detail_ref::get(actor));
  }

  /// To be called from a handler. The first call on a thread starts its timer. It also names a
  /// worker `bench.worker`, because other threads may have inherited the name `coppice.worker`.
  void sample_this_thread() {
    static thread_local bool is_sampled = false;
    if (std::exchange(is_sampled, true)) return;
    if (!detail::this_worker.is_guest) ::pthread_setname_np(::pthread_self(), "bench.worker");

    struct sigaction action {};
    action.sa_sigaction = &on_timer;
    action.sa_flags = SA_SIGINFO | SA_RESTART;
    ::sigaction(SIGPROF, &action, nullptr);
    sigset_t signals{};
    ::sigemptyset(&signals);
    ::sigaddset(&signals, SIGPROF);
    ::pthread_sigmask(SIG_UNBLOCK, &signals, nullptr);

    sigevent event{};
    event.sigev_notify = SIGEV_THREAD_ID;
    event.sigev_signo = SIGPROF;
    event.sigev_value.sival_ptr = this;
    event._sigev_un._tid = ::gettid();
    timer_t timer{};
    const itimerspec periodic{{0, period_ns}, {0, period_ns}};
    if (::timer_create(CLOCK_THREAD_CPUTIME_ID, &event, &timer) != 0 ||
        ::timer_settime(timer, 0, &periodic, nullptr) != 0)
      throw std::runtime_error("cannot start a timer on the thread's CPU clock");
  }

  double cpu_seconds(const std::string& name) const {
    for (const watched_actor& each : watched_)
      if (each.name == name) return static_cast<double>(each.periods * period_ns) / 1e9;
    throw std::runtime_error("the actor '" + name + "' is not sampled");
  }

 private:
  static constexpr long period_ns = 1'000'000;

  struct watched_actor {
    watched_actor(std::string label, const detail::cell* of) : name(std::move(label)), cell(of) {}
    std::string name;
    const detail::cell* cell;
    std::atomic<long> periods{0};
  };

  /// The kernel checks CPU timers only at its tick, and reports the further periods as overruns.
  static void on_timer(int, siginfo_t* timer, void*) {
    for (watched_actor& each : static_cast<actor_sampler*>(timer->si_value.sival_ptr)->watched_)
      if (each.cell == detail::this_worker.running) each.periods += 1 + timer->si_overrun;
  }

  std::list<watched_actor> watched_;
};

}  // namespace coppice::bench
