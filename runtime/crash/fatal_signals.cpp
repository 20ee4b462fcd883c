// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/crash/fatal_signals_private.hpp>

#include <coppice/runtime/base/last_words_private.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/crash/raw_report_private.hpp>

#include <poll.h>
#include <sys/eventfd.h>
#include <ucontext.h>
#include <unistd.h>

#include <csetjmp>
#include <csignal>
#include <ctime>
#include <exception>
#include <thread>

namespace coppice::detail {

struct fatal_signals::state {
  state(crash_registry& of, options with) : registry(of), given(std::move(with)) {}

  void record(std::string_view signal, std::string_view detail, bool is_external,
              const void* caller) noexcept;
  void announce() noexcept;
  void withdraw() noexcept;
  bool is_stale() const noexcept { return std::time(nullptr) > tentative_since + 1; }
  void run() noexcept;

  crash_registry& registry;
  const options given;
  const pid_t process = ::getpid();
  const unique_fd wake{::eventfd(0, EFD_CLOEXEC)};
  unique_fd spare{::eventfd(0, EFD_CLOEXEC)};  ///< makes room for the file at the descriptor limit
  std::thread announcer;

  std::atomic<pid_t> reporter{0};  ///< the thread that owns `report` and `bytes`
  /// When the program's own handler was called, which may recover. 0: the report stands.
  std::atomic<std::time_t> tentative_since{0};
  raw_report report;
  raw_report::file bytes;
  std::atomic<bool> is_fatal{false}, is_announced{false}, is_ending{false};
};

namespace {

struct fatal_signal {
  int number;
  std::string_view name;
  struct sigaction before {};
};

// Process-wide, like signals.
std::array<fatal_signal, 6> fatal{{{SIGSEGV, "SIGSEGV"},
                                   {SIGBUS, "SIGBUS"},
                                   {SIGILL, "SIGILL"},
                                   {SIGFPE, "SIGFPE"},
                                   {SIGABRT, "SIGABRT"},
                                   {SIGTRAP, "SIGTRAP"}}};
std::terminate_handler terminate_before = nullptr;
std::atomic<fatal_signals::state*> active_capture{nullptr};
thread_local constinit sigjmp_buf* fault_exit = nullptr;

/// Runs a step that reads memory which the crash may have damaged. A fault ends only the step.
template <class Step>
void survive_faults(Step step) noexcept {
  sigjmp_buf here;
  sigset_t faults, before;
  sigemptyset(&faults);
  sigaddset(&faults, SIGSEGV);
  sigaddset(&faults, SIGBUS);
  ::pthread_sigmask(SIG_UNBLOCK, &faults, &before);
  fault_exit = &here;
  if (sigsetjmp(here, 0) == 0) step();
  fault_exit = nullptr;
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

/// The unwinder cannot start at the target of a null function pointer. While this exists, the
/// signal's context shows the call instead.
class bad_call_scope {
 public:
  bad_call_scope([[maybe_unused]] const siginfo_t& info, void* context) noexcept
      : registers_(static_cast<ucontext_t*>(context)->uc_mcontext), original_(registers_) {
#if defined(__x86_64__)
    greg_t* const at = registers_.gregs;
    if (info.si_signo != SIGSEGV || info.si_code <= 0 ||
        at[REG_RIP] != reinterpret_cast<greg_t>(info.si_addr))
      return;
    survive_faults([at] {
      // NOLINTNEXTLINE(performance-no-int-to-ptr): the stack pointer
      at[REG_RIP] = *reinterpret_cast<const greg_t*>(at[REG_RSP]) - 1;
      at[REG_RSP] += sizeof(greg_t);
    });
#endif
  }
  ~bad_call_scope() { registers_ = original_; }
  bad_call_scope(const bad_call_scope&) = delete;
  bad_call_scope& operator=(const bad_call_scope&) = delete;

 private:
  mcontext_t& registers_;
  const mcontext_t original_;
};

/// Null in a forked child.
fatal_signals::state* own_capture() noexcept {
  fatal_signals::state* const s = active_capture;
  return s && s->process == ::getpid() ? s : nullptr;
}

bool has_default_action(int number) noexcept {
  struct sigaction now {};
  return ::sigaction(number, nullptr, &now) == 0 && now.sa_handler == SIG_DFL;
}

void call_earlier_handler(const fatal_signal& which, siginfo_t* info, void* context) {
  const struct sigaction& before = which.before;
  if ((static_cast<unsigned>(before.sa_flags) & SA_RESETHAND) != 0)
    std::signal(which.number, SIG_DFL);
  if ((before.sa_flags & SA_SIGINFO) != 0) before.sa_sigaction(which.number, info, context);
  else before.sa_handler(which.number);
}

void on_fatal_signal(int number, siginfo_t* info, void* context) {
  if (fault_exit) siglongjmp(*fault_exit, 1);
  const int errno_before = errno;
  fatal_signal& which = *std::find_if(
      fatal.begin(), fatal.end(), [number](const fatal_signal& s) { return s.number == number; });
  const bool is_external = info->si_code <= 0 && info->si_pid != ::getpid();
  fatal_signals::state* const s = own_capture();
  // Only a signal that the program's handler raises belongs to the fault that is recorded.
  if (s && (info->si_code > 0 || s->is_stale())) s->withdraw();
  if (const bad_call_scope caller{*info, context}; s)
    s->record(which.name, is_external ? "sent by another process" : "", is_external, nullptr);
  if (which.before.sa_handler == SIG_DFL) {
    if (s) s->announce();
    // The kernel discards a signal with the default action for the first process of a container. It
    // ends that process only for a fault, which happens again when this handler returns.
    if (::getpid() == 1 && (info->si_code <= 0 || number == SIGTRAP)) ::_exit(128 + number);
    std::signal(number, SIG_DFL);
    std::raise(number);  // delivered in the interrupted code, which a core dump then shows
    return;
  }
  // The program's own handler may recover from a fault, but not from `abort`.
  if (s && number == SIGABRT && !is_external) s->announce();
  if (s && s->reporter == ::gettid()) s->tentative_since = std::time(nullptr);
  errno = errno_before;
  struct sigaction ours {};
  ::sigaction(number, nullptr, &ours);
  call_earlier_handler(which, info, context);
  if (s && has_default_action(number)) {  // the signal is fatal if it comes again
    which.before = {};
    ::sigaction(number, &ours, nullptr);
  } else if (s && s->reporter == ::gettid()) {
    s->withdraw();
  }
}

[[noreturn]] void on_terminate() {
  if (fatal_signals::state* const s = own_capture()) {
    if (s->is_stale()) s->withdraw();
    s->record("SIGABRT", "std::terminate", false, __builtin_return_address(0));
    s->announce();
  }
  if (terminate_before) terminate_before();
  std::abort();
}

}  // namespace

void fatal_signals::state::record(std::string_view signal, std::string_view detail,
                                  bool is_external, const void* caller) noexcept {
  // The first report stands, also if the program's handler goes on to call `abort`.
  if (pid_t none = 0; !reporter.compare_exchange_strong(none, ::gettid())) return;
  report = {};
  report.at_ms = std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds{1};
  report.signal = signal;
  report.detail = detail;
  if (!is_external) survive_faults([this] { report.who.identify_running(); });
  survive_faults([this, caller] { report.stack.capture(caller); });
  bytes = report.encoded(registry.own());
  spare.reset();
  given.save(bytes.view());
  ::eventfd_write(wake.get(), 1);
}

void fatal_signals::state::announce() noexcept {
  if (!given.announce) return;
  const auto until = std::chrono::steady_clock::now() + given.grace;
  if (reporter == ::gettid() && !is_fatal.exchange(true)) {
    registry.halt(given.grace + std::chrono::seconds{1});
    ::eventfd_write(wake.get(), 1);
    fixed_text<1'024> line;
    line << registry.own().node << ": " << report.signal;
    if (!report.who.actor.view().empty()) line << " in " << report.who.actor.view();
    last_words((line << "; a crash report follows, or at the next start\n").view());
  }
  while (!is_announced && std::chrono::steady_clock::now() < until) ::poll(nullptr, 0, 1);
  is_announced = true;
}

void fatal_signals::state::withdraw() noexcept {
  if (is_fatal || tentative_since.exchange(0) == 0) return;
  given.save({});
  reporter = 0;
}

void fatal_signals::state::run() noexcept {
  constexpr int recovery_ms = 10'000;  // a handler that recovers with `siglongjmp` does not return
  ::pthread_setname_np(::pthread_self(), "coppice-crash");
  while (!is_fatal && !is_ending) {
    pollfd woken{wake.get(), POLLIN, 0};
    const int ready = ::poll(&woken, 1, reporter != 0 || !wake ? recovery_ms : -1);
    eventfd_t times = 0;
    if (ready > 0) ::eventfd_read(wake.get(), &times);
    if (ready == 0) withdraw();
  }
  if (!is_fatal) return withdraw();
  if (auto parsed = parse_crash_file(bytes.view())) given.announce(std::move(parsed->front()));
  is_announced = true;
}

fatal_signals::fatal_signals(crash_registry& registry, options given)
    : state_(std::make_unique<state>(registry, std::move(given))) {
  state_->announcer = std::thread{[this] { state_->run(); }};
  if (state* none = nullptr; !active_capture.compare_exchange_strong(none, state_.get())) return;
  raw_stack{}.capture();  // the unwinder initialises itself, which is not safe in a signal handler
  for (fatal_signal& each : fatal) {
    struct sigaction ours {};
    ::sigaction(each.number, nullptr, &ours);
    if (ours.sa_handler == SIG_IGN || ours.sa_sigaction == &on_fatal_signal) continue;
    each.before = ours;
    ours.sa_sigaction = &on_fatal_signal;
    ours.sa_flags = SA_SIGINFO | SA_ONSTACK | (ours.sa_flags & (SA_NODEFER | SA_RESTART));
    ::sigaction(each.number, &ours, nullptr);
  }
  if (std::get_terminate() != &on_terminate) terminate_before = std::set_terminate(&on_terminate);
}

fatal_signals::~fatal_signals() {
  if (state* own = state_.get(); active_capture.compare_exchange_strong(own, nullptr)) {
    for (const fatal_signal& each : fatal) {
      struct sigaction now {};
      ::sigaction(each.number, nullptr, &now);
      if (now.sa_sigaction == &on_fatal_signal) ::sigaction(each.number, &each.before, nullptr);
    }
    if (std::get_terminate() == &on_terminate) std::set_terminate(terminate_before);
  }
  state_->is_ending = true;
  ::eventfd_write(state_->wake.get(), 1);
  state_->announcer.join();
  // The crashed thread still uses the state, and is about to end the process.
  if (state_->is_fatal) std::this_thread::sleep_for(state_->given.grace);
}

}  // namespace coppice::detail
