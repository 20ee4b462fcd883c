// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/node/signal_rules_private.hpp>

#include <signal.h>

#include <atomic>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

namespace coppice {

/// The state of a program that the signal handler accesses.
struct signal_listener {
  explicit signal_listener(int eventfd) noexcept : wake(eventfd) {}

  unique_fd wake;
  std::atomic<unsigned> arrived{0};  ///< one bit per signal, and one for shutdown
  std::atomic<signal_listener*> next{nullptr};
};

/// Handles SIGINT, SIGTERM, SIGHUP and SIGUSR1 during its lifetime, whichever thread receives them,
/// and reports the resulting actions on a dedicated thread. SIGPIPE does not terminate the process
/// meanwhile; the write fails instead.
///
/// Uses handlers, because a signal mask would have to be set in every thread, including existing
/// ones, and processes that actors start would inherit it. With handlers, they get a clean mask and
/// default dispositions. Only an ignored SIGHUP that is not needed here stays ignored, for them
/// too. A child that forks without `exec` is terminated by signals as usual. Destroying the last
/// instance restores the previous handlers.
class signals {
 public:
  using action = signal_rules::action;

  /// `act` must return quickly, because no signal is processed meanwhile. `overdue` must exit the
  /// process; see `signal_rules::leave_at`. Throws `std::system_error` if no descriptor or thread
  /// is available.
  signals(const signal_rules::facts& about, std::function<void(action)> act,
          std::function<void()> overdue);
  /// Must run on the constructing thread. In a forked child, it does not affect the parent.
  ~signals();
  signals(const signals&) = delete;
  signals& operator=(const signals&) = delete;

  /// Whether the process ignores the signal, or did before the first instance was created.
  static bool ignored(int number);

  std::optional<signal_rules::time_point> stop_by() const;

 private:
  void run();
  void dispatch(unsigned arrived);

  const pid_t process_;
  mutable std::mutex mutex_;
  signal_rules rules_;
  const std::function<void(action)> act_;
  const std::function<void()> overdue_;
  signal_listener listener_;
  sigset_t mask_before_{};
  std::thread thread_;
};

}  // namespace coppice
