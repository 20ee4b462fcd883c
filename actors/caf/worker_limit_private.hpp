// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <utility>

namespace coppice::detail {

/// Decides how many workers share a flood of very short messages. Moving an actor to another core
/// can cost several times as much as its handler, so two workers may be slower than one. That
/// depends on the program and on the machine. The class therefore tries another number for one
/// tick, ever more rarely, and keeps it if more messages were handled. Pure.
class worker_limit {
 public:
  static constexpr std::uint32_t none = 0;
  static constexpr std::chrono::nanoseconds default_short_message{1'000};
  /// Between two trials, in ticks with short messages.
  static constexpr std::uint32_t min_interval = 8, max_interval = 512;

  /// What the workers have done since the last tick.
  struct sample {
    std::chrono::nanoseconds elapsed{};
    std::uint64_t messages = 0;
    std::uint32_t workers = 0;  ///< that have handled any
    bool has_long_job = false;  ///< a worker has been in one job all the time
    /// With longer messages on average, there is no limit.
    std::chrono::nanoseconds short_message = default_short_message;
  };

  /// Returns how many workers may be awake until the next tick.
  std::uint32_t on_tick(const sample& seen) noexcept {
    const double rate = static_cast<double>(seen.messages) /
                        (std::chrono::duration<double>{seen.elapsed} / seen.short_message);
    is_flood_ = !seen.has_long_job && seen.workers > 0 && rate >= seen.workers;
    if (!is_flood_ || (limit_ != none && trial_ == trial::off && rate < lowest_share * rate_))
      lift();
    else if (trial_ != trial::off) end_trial(rate);
    else if (--wait_ == 0 || rate < collapsed_share * rate_) begin_trial(seen.workers, rate);
    ticks_with_limit_ = limit_ == none ? 0 : std::min(ticks_with_limit_ + 1, min_interval);
    return limit_;
  }

  /// Whether the messages of the last tick were short.
  bool is_flood() const noexcept { return is_flood_; }

 private:
  enum class trial : std::uint8_t { off, fewer, all };

  /// Further workers must gain this factor, because they also use processor time.
  static constexpr double least_gain = 1.05;
  /// Below this share of the rate that justified the limit, the work has changed.
  static constexpr double lowest_share = 0.75;
  /// Below this share of the rate at the last trial, the next one is due. The operating system may
  /// have moved a worker to a distant core.
  static constexpr double collapsed_share = 0.5;

  void begin_trial(std::uint32_t workers, double rate) noexcept {
    wait_ = 1;
    if (workers == 1 && limit_ == none) return;
    const bool tries_all = limit_ != none && (workers == 1 || last_trial_ == trial::fewer);
    last_trial_ = trial_ = tries_all ? trial::all : trial::fewer;
    limit_before_ = std::exchange(limit_, tries_all ? none : workers / 2);
    rate_ = rate;
  }

  void end_trial(double rate) noexcept {
    const bool is_better = std::exchange(trial_, trial::off) == trial::all
                               ? rate > least_gain * rate_
                               : least_gain * rate >= rate_;
    if (!is_better) {
      limit_ = limit_before_;
      return back_off();
    }
    rate_ = rate;
    wait_ = interval_ = min_interval;
  }

  /// A limit that has lasted is likely to suit the next flood too.
  void lift() noexcept {
    if (ticks_with_limit_ == min_interval) wait_ = 1;
    else if (limit_ != none) back_off();
    limit_ = none;
    trial_ = trial::off;
  }

  void back_off() noexcept { wait_ = interval_ = std::min(4 * interval_, max_interval); }

  std::uint32_t limit_ = none, limit_before_ = none;
  bool is_flood_ = false;
  trial trial_ = trial::off, last_trial_ = trial::off;
  double rate_ = 0;  ///< in messages per `short_message`, before the trial or with the kept limit
  std::uint32_t interval_ = min_interval, wait_ = 1;
  std::uint32_t ticks_with_limit_ = 0;  ///< in a row, up to `min_interval`
};

}  // namespace coppice::detail
