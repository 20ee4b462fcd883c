// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/deadline.hpp>

#include <chrono>
#include <csignal>
#include <cstdint>
#include <optional>

namespace coppice {

/// Maps signals and their arrival times to actions. Pure.
///
/// SIGTERM may be repeated: systemd sends it to all processes of a service, and a `coppice up`
/// among them forwards it to its nodes. A second SIGINT means that the user wants an immediate
/// exit. However, one Ctrl-C often arrives twice: through the process group, and from a parent that
/// forwards it.
class signal_rules {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  enum class action : std::uint8_t {
    none,
    stop,  ///< gracefully
    show_tree,
    reopen_log,
    leave,  ///< exit immediately: SIGINT arrived during a stop
  };
  struct facts {
    bool log_file = false;  ///< there is a log file to reopen
    bool hangup_ignored = false;  ///< as under `nohup`
    /// The time limit for a stop requested by SIGTERM or SIGHUP.
    std::chrono::milliseconds stop_deadline{25'000};
  };

  /// A SIGINT within this time of the first one is a duplicate.
  static constexpr std::chrono::milliseconds echo{500};
  /// Extra time after the stop deadline to report stuck actors before the process exits.
  static constexpr std::chrono::milliseconds last_words_time{3'000};

  explicit signal_rules(facts given) noexcept : facts_(given) {}

  action on_signal(int number, time_point now) noexcept {
    switch (number) {
      case SIGINT:
        if (interrupted_ && now - *interrupted_ < echo) return action::none;
        if (interrupted_ || stop_by_) return action::leave;
        interrupted_ = now;
        return action::stop;
      case SIGHUP:
        if (facts_.log_file) return action::reopen_log;
        if (facts_.hangup_ignored) return action::none;
        [[fallthrough]];
      case SIGTERM:
        if (!stop_by_) stop_by_ = now + detail::bounded_wait(facts_.stop_deadline);
        return action::stop;
      case SIGUSR1: return action::show_tree;
      default: return action::none;
    }
  }

  /// The deadline of a stop whose requester will eventually kill the process.
  std::optional<time_point> stop_by() const noexcept { return stop_by_; }
  /// When the process exits unconditionally.
  std::optional<time_point> leave_at() const noexcept {
    if (!stop_by_) return std::nullopt;
    return *stop_by_ + last_words_time;
  }

 private:
  const facts facts_;
  std::optional<time_point> interrupted_, stop_by_;
};

}  // namespace coppice
