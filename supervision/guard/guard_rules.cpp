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
    case errc::overloaded:
    case errc::restarting:
    case errc::stopped:
    case errc::expired:
    case errc::unreachable:
    case errc::moved:
    case errc::limit:
      // A handler may pass on what it was told itself, and may have done something before.
      return {begun, !begun || idempotent};
    case errc::gone:
    case errc::parked: return {begun, false};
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
  if (is_shut() && now < next_probe_) return entry::shut;
  if (spec_.in_hand > 0 && under_way_ >= spec_.in_hand) return entry::wait;
  if (spec_.per_second > 0) {
    while (!entered_.empty() && entered_.front() + one_second <= now) entered_.pop_front();
    if (entered_.size() >= spec_.per_second) return entry::wait;
    entered_.push_back(now);
  }
  ++under_way_;
  if (!is_shut()) return entry::open;
  // The next one goes when this one has failed; or after a while, should it never end.
  next_probe_ = now + spec_.breaker.most.count();
  return entry::probe;
}

void guard_rules::ended(tick now, bool well, bool probe, std::uint64_t chance) noexcept {
  --under_way_;
  if (well) {
    row_ = probes_ = 0;
    return;
  }
  if (is_shut() && !probe) return;  // it was under way when the breaker opened
  if (!is_shut()) ++row_;
  if (is_shut()) next_probe_ = now + pause_after(spec_.breaker, ++probes_, chance).count();
}

tick guard_rules::next_entry() const noexcept {
  const bool full = spec_.in_hand > 0 && under_way_ >= spec_.in_hand;
  return full || entered_.empty() ? 0 : entered_.front() + one_second;
}

tick guard_rules::pause_before_next(std::uint32_t failures, tick now, tick until, tick last_took,
                                    std::uint64_t chance) noexcept {
  if (failures > spec_.retry.tries) return 0;
  const tick pause = pause_after(spec_.retry, failures, chance).count();
  return until - now > pause + last_took && budget_.take(now) ? pause : 0;
}

}  // namespace coppice::detail
