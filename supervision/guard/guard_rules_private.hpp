// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/supervision/options.hpp>

#include <algorithm>
#include <array>
#include <cstdint>
#include <deque>

/// A guard's decisions; see `children::guard`. Pure: times and random numbers are passed in.
namespace coppice::detail {

/// The classification of an attempt's outcome.
struct outcome_verdict {
  bool healthy;  ///< the target is available and responding
  bool again;  ///< the request may be retried
  bool inconclusive = false;  ///< it says nothing about the target's health
};
/// `begun`: a handler has received the request, or may have.
outcome_verdict judge_outcome(errc code, bool begun, bool idempotent) noexcept;

/// A retry budget, which keeps a guard from making an outage worse. In any 10 s it allows retries
/// for a fifth of the requests, plus 100 for guards with little traffic.
class repeat_budget {
 public:
  void note_ask(tick now) noexcept { ++at(now).asks; }
  /// Takes one retry from the budget. Returns false if the budget is exhausted.
  bool take(tick now) noexcept;

 private:
  static constexpr std::size_t seconds = 10;
  struct second {
    tick number = -1;
    std::uint32_t asks = 0, repeats = 0;
  };
  second& at(tick now) noexcept;

  std::array<second, seconds> last_{};
};

class guard_rules {
 public:
  explicit guard_rules(const guard_options& spec) noexcept : spec_(spec) {}

  enum class entry : std::uint8_t {
    allowed,
    probe,  ///< admitted as a probe, whose outcome decides whether the breaker closes
    wait,  ///< the concurrency limit or the rate limit is reached
    breaker_open  ///< rejected
  };
  /// Requests admission for an attempt. After `allowed` or `probe` it is in flight until `ended`.
  entry enter(tick now);
  void ended(tick now, bool healthy, bool probe, std::uint64_t random_value) noexcept;
  /// The same for an outcome that leaves the breaker as it is.
  void ended_inconclusively(tick now, bool probe) noexcept;
  /// Whether the concurrency limit or the rate limit is reached.
  bool is_at_limit(tick now) const noexcept;
  /// Whether `enter` would return `wait`.
  bool must_wait(tick now) const noexcept {
    return is_at_limit(now) && !(is_breaker_open() && now < next_probe_);
  }
  /// When the rate limit admits the next attempt; zero: only when an attempt in flight has ended.
  tick next_entry() const noexcept;

  /// An attempt was answered after this time.
  void note_latency(tick took) noexcept;
  /// The recent mean; zero: none is known.
  tick latency() const noexcept { return static_cast<tick>(latency_); }
  /// Whether a request has waited so long that it would probably waste a permit of the rate limit.
  /// Those come in bursts, which slow the target down and which a mean rate does not predict.
  bool would_waste_permit(tick waited, tick time_left) const noexcept {
    return spec_.per_second > 0 && time_left < std::min(waited / 4, 2 * latency());
  }
  /// Whether an attempt has timed out only because its request had first waited in the guard.
  bool was_cut_short(tick waited, tick ran) const noexcept;

  /// Counts a new request, not a retry.
  void note_ask(tick now) noexcept { budget_.note_ask(now); }
  /// The backoff before retrying a request that has failed `failures` times (at least 1). Zero
  /// means no retry: the request's retries or the retry budget are exhausted, or an attempt as long
  /// as the last one would not end before `until`.
  tick pause_before_next(std::uint32_t failures, tick now, tick until, tick last_took,
                         std::uint64_t random_value) noexcept;

  bool is_breaker_open() const noexcept {
    return spec_.breaker.max_attempts > 0 && consecutive_failures_ > spec_.breaker.max_attempts;
  }
  std::uint32_t in_flight() const noexcept { return in_flight_; }
  std::uint32_t consecutive_failures() const noexcept { return consecutive_failures_; }
  /// While the breaker is open: when the next probe is allowed.
  tick next_probe() const noexcept { return next_probe_; }
  /// Ends the wait for the next probe.
  void allow_probe() noexcept { next_probe_ = 0; }

 private:
  const guard_options spec_;
  repeat_budget budget_;
  std::uint32_t in_flight_ = 0;
  std::deque<tick> entered_;  ///< within the last second; only with `per_second`
  std::uint32_t consecutive_failures_ = 0;  ///< failed attempts since the last success
  std::uint32_t probes_ = 0;  ///< backoff delays since the breaker opened
  tick next_probe_ = 0;
  double latency_ = 0, slowest_ = 0;  ///< both decay
};

}  // namespace coppice::detail
