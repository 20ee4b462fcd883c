// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/crash/thread_sample_private.hpp>

#include <ucontext.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <fstream>
#include <mutex>
#include <thread>

namespace coppice::detail {

namespace {

struct system_call {
  std::int64_t number = -1;  ///< negative: the thread is in none
  std::uint64_t next_instruction = 0;
};

/// Process-wide, like signals.
struct sample_exchange {
  static constexpr int idle = 0, busy = -1;
  std::atomic<int> thread{idle};  ///< which may take the other members over
  const cell* actor = nullptr;
  std::uint64_t message = 0;
  system_call interrupted;
  std::optional<thread_sample> result;
} sampling;

system_call system_call_of(int thread) {
  std::ifstream file{"/proc/self/task/" + std::to_string(thread) + "/syscall"};
  system_call call;
  if (!(file >> call.number >> std::hex)) return {};
  for (std::uint64_t last = 0; file >> last;) call.next_instruction = last;
  return call;
}

/// `SA_RESTART` does not apply to `sleep`, `poll` and their like. They would fail with `EINTR`, and
/// a slow handler would behave differently because it was observed. So the call is made again.
void repeat_system_call([[maybe_unused]] mcontext_t& registers, const system_call& call) noexcept {
  if (call.number < 0) return;
#if defined(__x86_64__)
  if (registers.gregs[REG_RAX] != -EINTR ||
      std::cmp_not_equal(registers.gregs[REG_RIP], call.next_instruction))
    return;
  registers.gregs[REG_RAX] = call.number;
  registers.gregs[REG_RIP] -= 2;
#endif
}

void on_sample_signal(int, siginfo_t*, void* context) {
  if (int self = ::gettid(); !sampling.thread.compare_exchange_strong(self, sample_exchange::busy))
    return;
  const int errno_before = errno;
  if (this_worker.running == sampling.actor && sampling.actor->handled() == sampling.message) {
    thread_sample& sample = sampling.result.emplace();
    sample.who.identify_running();
    sample.stack.capture();
  }
  repeat_system_call(static_cast<ucontext_t*>(context)->uc_mcontext, sampling.interrupted);
  errno = errno_before;
  sampling.thread = sample_exchange::idle;
}

}  // namespace

std::optional<thread_sample> sample_thread(const stalled_handler& of) {
  constexpr int longest_wait_ms = 100;
  static std::mutex mutex;
  const std::lock_guard lock{mutex};
  struct sigaction before {
  }, ours{};
  ::sigaction(SIGURG, nullptr, &before);
  if (before.sa_handler != SIG_DFL || sampling.thread != sample_exchange::idle) return std::nullopt;
  ours.sa_sigaction = &on_sample_signal;
  ours.sa_flags = SA_SIGINFO | SA_ONSTACK | SA_RESTART;
  ::sigaction(SIGURG, &ours, nullptr);
  sampling.actor = of.actor;
  sampling.message = of.message;
  sampling.result.reset();
  sampling.interrupted = system_call_of(of.thread);
  sampling.thread = of.thread;
  ::tgkill(::getpid(), of.thread, SIGURG);
  for (int ms = 0; ms < longest_wait_ms && sampling.thread != sample_exchange::idle; ++ms)
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
  ::sigaction(SIGURG, &before, nullptr);  // also discards the signal if it is still pending
  int seen = of.thread;
  sampling.thread.compare_exchange_strong(seen, sample_exchange::idle);
  return seen == sample_exchange::idle ? sampling.result : std::nullopt;
}

}  // namespace coppice::detail
