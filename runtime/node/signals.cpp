// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/signals_private.hpp>

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <system_error>
#include <utility>

namespace coppice {

namespace {

using std::chrono::milliseconds;
using std::chrono::steady_clock;

constexpr std::array reported_signals{SIGINT, SIGTERM, SIGHUP, SIGUSR1};
constexpr std::array handled{SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGPIPE};

/// Bits of `signal_listener::arrived`: one per signal, then one that stops the listener thread.
constexpr unsigned bit(std::size_t which) { return 1U << which; }
constexpr unsigned end = bit(reported_signals.size());
static_assert(std::atomic<unsigned>::is_always_lock_free, "a signal handler must not block");

void tell(signal_listener& x, unsigned what) noexcept {
  x.arrived.fetch_or(what);
  const std::uint64_t one = 1;
  [[maybe_unused]] const auto written = ::write(x.wake.get(), &one, sizeof one);
}

// Process-wide, like signals. Handlers read the list while other threads change it, so a removed
// listener stays alive until no handler is running.
std::atomic<signal_listener*> listeners{nullptr};
std::atomic<int> running_signal_handlers{0};
std::atomic<pid_t> owning_process{0};

void on_signal(int number) {
  const int errno_before = errno;
  if (::getpid() != owning_process.load()) {
    // A forked child shares its parent's eventfds, so it falls back to the default action.
    ::signal(number, SIG_DFL);
    ::raise(number);  // delivered when this handler returns
  } else if (number != SIGPIPE) {
    const auto which = std::find(reported_signals.begin(), reported_signals.end(), number) -
                       reported_signals.begin();
    running_signal_handlers.fetch_add(1);
    for (signal_listener* x = listeners.load(); x; x = x->next.load())
      tell(*x, bit(static_cast<std::size_t>(which)));
    running_signal_handlers.fetch_sub(1);
  }
  errno = errno_before;
}

std::mutex changing;
std::array<struct sigaction, handled.size()> before{};

bool is_ours(int number, struct sigaction& now) noexcept {
  ::sigaction(number, nullptr, &now);
  return !(now.sa_flags & SA_SIGINFO) && now.sa_handler == &on_signal;
}

/// Whether the current disposition is kept. Child processes then inherit it.
bool stays(int number, const struct sigaction& now, const signal_rules::facts& about) {
  if (number == SIGPIPE) return now.sa_handler != SIG_DFL;
  return number == SIGHUP && now.sa_handler == SIG_IGN && !about.log_file;
}

void add(signal_listener& x, const signal_rules::facts& about) {
  std::lock_guard lock{changing};
  if (owning_process.exchange(::getpid()) != ::getpid()) {  // discard state inherited through fork
    listeners = nullptr;
    running_signal_handlers = 0;
  }
  x.next = listeners.load();
  listeners = &x;
  for (std::size_t i = 0; i < handled.size(); ++i) {
    struct sigaction now {};
    if (is_ours(handled[i], now)) continue;
    before[i] = now;
    if (stays(handled[i], now, about)) continue;
    struct sigaction ours {};
    ours.sa_handler = &on_signal;
    ours.sa_flags = SA_RESTART | SA_ONSTACK;
    sigfillset(&ours.sa_mask);
    ::sigaction(handled[i], &ours, nullptr);
  }
}

void remove(signal_listener& x) {
  std::lock_guard lock{changing};
  std::atomic<signal_listener*>* at = &listeners;
  while (at->load() != &x) at = &at->load()->next;
  *at = x.next.load();
  while (running_signal_handlers.load() != 0) std::this_thread::yield();
  if (listeners.load()) return;
  for (std::size_t i = 0; i < handled.size(); ++i) {
    struct sigaction now {};
    if (is_ours(handled[i], now)) ::sigaction(handled[i], &before[i], nullptr);
  }
}

int make_eventfd() {
  const int made = ::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (made < 0) throw std::system_error{errno, std::generic_category(), "eventfd"};
  return made;
}

}  // namespace

signals::signals(const signal_rules::facts& about, std::function<void(action)> act,
                 std::function<void()> overdue)
    : process_(::getpid()),
      rules_(about),
      act_(std::move(act)),
      overdue_(std::move(overdue)),
      listener_(make_eventfd()) {
  // Block signals until the listener is installed; pending ones are delivered then.
  sigset_t all;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &mask_before_);
  add(listener_, about);
  try {
    thread_ = std::thread{[this] { run(); }};
  } catch (...) {
    remove(listener_);
    ::pthread_sigmask(SIG_SETMASK, &mask_before_, nullptr);
    throw;
  }
  // New threads and child processes inherit this mask.
  sigset_t open = mask_before_;
  for (const int number : handled) sigdelset(&open, number);
  ::pthread_sigmask(SIG_SETMASK, &open, nullptr);
}

signals::~signals() {
  if (::getpid() == process_) {
    remove(listener_);
    tell(listener_, end);
    thread_.join();
  } else {
    thread_.detach();  // the thread does not exist in a forked child
  }
  ::pthread_sigmask(SIG_SETMASK, &mask_before_, nullptr);
}

bool signals::ignored(int number) {
  std::lock_guard lock{changing};
  struct sigaction now {};
  if (!is_ours(number, now)) return now.sa_handler == SIG_IGN;
  const auto which = std::find(handled.begin(), handled.end(), number) - handled.begin();
  return before[static_cast<std::size_t>(which)].sa_handler == SIG_IGN;
}

std::optional<signal_rules::time_point> signals::stop_by() const {
  std::lock_guard lock{mutex_};
  return rules_.stop_by();
}

void signals::run() {
  ::pthread_setname_np(::pthread_self(), "coppice-signals");
  // Ensures that at least one thread accepts these signals.
  sigset_t ours;
  sigemptyset(&ours);
  for (const int number : reported_signals) sigaddset(&ours, number);
  ::pthread_sigmask(SIG_UNBLOCK, &ours, nullptr);
  for (unsigned arrived = 0; !(arrived & end); dispatch(arrived)) {
    int wait = -1;
    {
      std::lock_guard lock{mutex_};
      if (const auto at = rules_.leave_at()) {
        constexpr std::int64_t hour = 3'600'000;  // the timeout of `poll` is an `int`
        const auto left = std::chrono::ceil<milliseconds>(*at - steady_clock::now()).count();
        if (left <= 0) overdue_();
        wait = static_cast<int>(std::clamp<std::int64_t>(left, 1, hour));
      }
    }
    pollfd watched{listener_.wake.get(), POLLIN, 0};
    ::poll(&watched, 1, wait);
    std::uint64_t times = 0;
    [[maybe_unused]] const auto got = ::read(listener_.wake.get(), &times, sizeof times);
    arrived = listener_.arrived.exchange(0);
  }
}

void signals::dispatch(unsigned arrived) {
  for (std::size_t i = 0; i < reported_signals.size(); ++i) {
    if (!(arrived & bit(i))) continue;
    action what;
    {
      std::lock_guard lock{mutex_};
      what = rules_.on_signal(reported_signals[i], steady_clock::now());
    }
    if (what != action::none) act_(what);
  }
}

}  // namespace coppice
