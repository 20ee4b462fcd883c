// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/guard/guard_rules_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

constexpr tick one_second = 1'000;
constexpr std::uint32_t spare_repeats = 100;  // in 10 s

}  // namespace

outcome_verdict judge_outcome(errc code, bool begun, bool idempotent) noexcept {
  switch (code) {
    case errc::crashed:
    case errc::timeout:
    case errc::disconnected:
    case errc::unanswered: return {false, idempotent};
    // A target that sheds load still does all it can, and an open breaker would leave it idle.
    case errc::overloaded: return {begun, !begun || idempotent, !begun};
    case errc::restarting:
    case errc::stopped:
    case errc::expired:
    case errc::unreachable:
    case errc::moved:
    case errc::limit:
      // A handler may pass on an error that it received, possibly after side effects.
      return {begun, !begun || idempotent};
    case errc::gone:
    case errc::parked: return {begun, false};
    case errc::quarantined: return {begun, false, !begun};
    case errc::later: return {true, true};
    default: return {true, false};
  }
}

repeat_budget::second& repeat_budget::at(tick now) noexcept {
  const tick number = now / one_second;
  second& s = last_[static_cast<std::size_t>(number) % seconds];
  if (s.number != number) s = {number};
  return s;
}

bool repeat_budget::take(tick now) noexcept {
  second& here = at(now);
  std::uint64_t asks = 0, repeats = 0;
  for (const second& s : last_) {
    if (s.number + static_cast<tick>(seconds) <= here.number) continue;
    asks += s.asks;
    repeats += s.repeats;
  }
  if (repeats >= asks / 5 + spare_repeats) return false;
  ++here.repeats;
  return true;
}

guard_rules::entry guard_rules::enter(tick now) {
  if (is_breaker_open() && now < next_probe_) return entry::breaker_open;
  while (!entered_.empty() && entered_.front() + one_second <= now) entered_.pop_front();
  if (is_at_limit(now)) return entry::wait;
  if (spec_.per_second > 0) entered_.push_back(now);
  ++in_flight_;
  if (!is_breaker_open()) return entry::allowed;
  // The next probe follows this one's failure, or the maximum delay if this one never ends.
  next_probe_ = now + spec_.breaker.max_delay.count();
  return entry::probe;
}

void guard_rules::ended(tick now, bool healthy, bool probe, std::uint64_t random_value) noexcept {
  --in_flight_;
  if (healthy) {
    consecutive_failures_ = probes_ = 0;
    return;
  }
  if (is_breaker_open() && !probe) return;  // it was in flight when the breaker opened
  if (!is_breaker_open()) ++consecutive_failures_;
  if (is_breaker_open())
    next_probe_ = now + pause_after(spec_.breaker, ++probes_, random_value).count();
}

void guard_rules::ended_inconclusively(tick now, bool probe) noexcept {
  --in_flight_;
  if (probe && is_breaker_open()) next_probe_ = now + spec_.breaker.initial_delay.count();
}

bool guard_rules::is_at_limit(tick now) const noexcept {
  if (spec_.max_in_flight > 0 && in_flight_ >= spec_.max_in_flight) return true;
  return spec_.per_second > 0 && entered_.size() >= spec_.per_second &&
         entered_.front() + one_second > now;
}

void guard_rules::note_latency(tick took) noexcept {
  constexpr double weight = 1.0 / 8;
  const auto sample = static_cast<double>(took);
  latency_ = slowest_ == 0 ? sample : latency_ + (sample - latency_) * weight;
  slowest_ = std::max(sample + 1, slowest_ * (1 - weight));
}

bool guard_rules::was_cut_short(tick waited, tick ran) const noexcept {
  if (waited == 0 || (spec_.attempt_timeout.count() > 0 && ran >= spec_.attempt_timeout.count()))
    return false;
  // A target that hangs must still open the breaker, although all requests wait then. An attempt
  // has had enough time with twice that of the slowest reply, or with most of the caller's time and
  // more than a reply usually takes.
  if (slowest_ == 0) return consecutive_failures_ == 0 && ran < waited;
  const auto time = static_cast<double>(ran);
  return time < 2 * slowest_ && (ran < waited || time < 1.25 * latency_);
}

tick guard_rules::next_entry() const noexcept {
  const bool full = spec_.max_in_flight > 0 && in_flight_ >= spec_.max_in_flight;
  return full || entered_.empty() ? 0 : entered_.front() + one_second;
}

tick guard_rules::pause_before_next(std::uint32_t failures, tick now, tick until, tick last_took,
                                    std::uint64_t random_value) noexcept {
  if (failures > spec_.retry.max_attempts) return 0;
  const tick pause = pause_after(spec_.retry, failures, random_value).count();
  return until - now > pause + last_took && budget_.take(now) ? pause : 0;
}

}  // namespace coppice::detail
