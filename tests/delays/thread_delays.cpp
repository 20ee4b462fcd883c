// SPDX-License-Identifier: BSD-3-Clause
// A library for LD_PRELOAD that delays threads at random where they hand work to each other. This
// makes races that need a preemption at such a point more frequent. A few delays are long pauses,
// which exceed the default stall limit and short deadlines, as on a busy machine.
#include <dlfcn.h>
#include <pthread.h>
#include <sys/epoll.h>
#include <sys/single_threaded.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <random>
#include <thread>

namespace {

using namespace std::chrono_literals;
using std::chrono::steady_clock;

constexpr auto long_pause = 150ms;
constexpr unsigned delays_per_long_pause = 50;

/// Allows one long pause per second in a process, so that they take at most 15 % of its time.
bool claim_long_pause() {
  static std::atomic<steady_clock::time_point> allowed_from{};
  const auto now = steady_clock::now();
  auto from = allowed_from.load();
  return now >= from && allowed_from.compare_exchange_strong(from, now + 1s);
}

/// Chooses the delays of one thread.
class delay_schedule {
 public:
  explicit delay_schedule(std::uint64_t seed) : random_(seed) {}

  /// A call site is delayed less often the more it is visited, so that loops keep their speed.
  std::chrono::microseconds next(std::uintptr_t site) {
    const std::uint64_t visits = ++visits_.at(site % visits_.size());
    if (random_() % (visits + 3) != 0) return 0us;
    if (random_() % delays_per_long_pause == 0 && claim_long_pause()) return long_pause;
    return 125us * (1U << (random_() % 7));
  }

 private:
  std::minstd_rand random_;
  std::array<std::uint64_t, 1021> visits_{};
};

void maybe_delay() {
  if (__libc_single_threaded != 0) return;
  const int saved_errno = errno;
  thread_local delay_schedule schedule{
      static_cast<std::uint64_t>(steady_clock::now().time_since_epoch().count())};
  // The stack depth tells call sites apart. The return address would only name `std::mutex`.
  const auto site = reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0));
  std::this_thread::sleep_for(schedule.next(site));
  errno = saved_errno;
}

/// Calls the C library's function that `Replacement` hides.
template <auto Replacement, class... Arguments>
auto call_with_delays(const char* name, Arguments... arguments) {
  static const auto original = reinterpret_cast<decltype(Replacement)>(::dlsym(RTLD_NEXT, name));
  maybe_delay();
  const auto result = original(arguments...);
  maybe_delay();
  return result;
}

}  // namespace

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's names are reserved.
extern "C" {

int pthread_mutex_lock(pthread_mutex_t* mutex) noexcept {
  return call_with_delays<pthread_mutex_lock>(__func__, mutex);
}

int pthread_mutex_unlock(pthread_mutex_t* mutex) noexcept {
  return call_with_delays<pthread_mutex_unlock>(__func__, mutex);
}

int epoll_wait(int descriptor, epoll_event* events, int count, int timeout) {
  return call_with_delays<epoll_wait>(__func__, descriptor, events, count, timeout);
}

ssize_t write(int descriptor, const void* bytes, size_t size) {
  return call_with_delays<write>(__func__, descriptor, bytes, size);
}

ssize_t send(int descriptor, const void* bytes, size_t size, int flags) {
  return call_with_delays<send>(__func__, descriptor, bytes, size, flags);
}

ssize_t sendmsg(int descriptor, const msghdr* message, int flags) {
  return call_with_delays<sendmsg>(__func__, descriptor, message, flags);
}

int socket(int domain, int type, int protocol) noexcept {
  return call_with_delays<socket>(__func__, domain, type, protocol);
}

int close(int descriptor) { return call_with_delays<close>(__func__, descriptor); }
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)
