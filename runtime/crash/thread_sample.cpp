// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/crash/thread_sample_private.hpp>

#include <sys/socket.h>
#include <sys/syscall.h>
#include <ucontext.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <fstream>
#include <mutex>
#include <thread>

#ifndef __has_feature
#define __has_feature(x) 0
#endif

namespace coppice::detail {

namespace {

// ThreadSanitizer can defer a signal's handler until the interrupted call has returned.
#if defined(__x86_64__) && !defined(__SANITIZE_THREAD__) && !__has_feature(thread_sanitizer)
constexpr bool can_repeat_system_calls = true;
#else
constexpr bool can_repeat_system_calls = false;
#endif

struct system_call {
  std::int64_t number = -1;  ///< negative: the thread is in none
  std::array<std::uint64_t, 6> arguments{};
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
  for (std::uint64_t& each : call.arguments) file >> each;
  for (std::uint64_t last = 0; file >> last;) call.next_instruction = last;
  return call;
}

/// Other reads return as soon as they have any data, so a blocked one has transferred none.
bool waits_for_several_bytes(std::uint64_t argument) {
  const auto descriptor = static_cast<int>(argument);
  int low_water_mark = 1;
  socklen_t size = sizeof low_water_mark;
  ::getsockopt(descriptor, SOL_SOCKET, SO_RCVLOWAT, &low_water_mark, &size);
  return low_water_mark > 1 || ::isatty(descriptor) != 0;
}

/// A call that has transferred a part of its data returns a short count after a signal, even with
/// `SA_RESTART`, and cannot be repeated. See signal(7).
bool may_be_cut_short(const system_call& call) {
  const auto& given = call.arguments;
  switch (call.number) {
    case SYS_write:
    case SYS_writev:
    case SYS_pwrite64:
    case SYS_pwritev:
    case SYS_pwritev2:
    case SYS_sendto:
    case SYS_sendmsg:
    case SYS_sendmmsg:
    case SYS_recvmmsg:
    case SYS_sendfile:
    case SYS_splice:
    case SYS_vmsplice:
    case SYS_copy_file_range:
    case SYS_io_getevents:
    case SYS_io_uring_enter: return true;
    case SYS_recvfrom: return (given[3] & MSG_WAITALL) != 0 || waits_for_several_bytes(given[0]);
    case SYS_recvmsg: return (given[2] & MSG_WAITALL) != 0 || waits_for_several_bytes(given[0]);
    case SYS_read:
    case SYS_readv:
    case SYS_preadv2: return waits_for_several_bytes(given[0]);
    default: return false;
  }
}

bool has_receive_timeout(std::uint64_t descriptor) {
  timeval timeout{};
  socklen_t size = sizeof timeout;
  ::getsockopt(static_cast<int>(descriptor), SOL_SOCKET, SO_RCVTIMEO, &timeout, &size);
  return timeout.tv_sec != 0 || timeout.tv_usec != 0;
}

/// False only for the calls to which `SA_RESTART` is known to apply. See signal(7).
bool may_fail_with_eintr(const system_call& call) {
  switch (call.number) {
    case SYS_wait4:
    case SYS_waitid:
    case SYS_flock:
    case SYS_fcntl: return false;
    case SYS_futex: return call.arguments[3] != 0;  // its timeout
    case SYS_read:
    case SYS_readv:
    case SYS_recvfrom:
    case SYS_recvmsg: return has_receive_timeout(call.arguments[0]);
    default: return call.number >= 0;
  }
}

/// The kernel shows no call for a thread that is on a processor, as it is at times during a long
/// transfer. So a thread counts as computing only after several attempts.
system_call blocking_call_of(int thread) {
  constexpr int attempts = 20;
  system_call call = system_call_of(thread);
  for (int i = 1; i < attempts && call.number < 0; ++i) {
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
    call = system_call_of(thread);
  }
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
  const system_call call = blocking_call_of(of.thread);
  if (may_be_cut_short(call)) return std::nullopt;
  if (!can_repeat_system_calls && may_fail_with_eintr(call)) return std::nullopt;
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
  sampling.interrupted = call;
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
