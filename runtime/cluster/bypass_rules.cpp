// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/bypass_rules_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

constexpr tick poll_ms = bypass_rules::poll_ms;
/// The jitter of the polls must not cost a whole further poll.
constexpr tick rounding_ms = 10;
/// While a peer is late, this many others are probed too, to find out whether all are.
constexpr std::size_t witnesses = 4;
/// For this long, a node that was late counts as overloaded.
constexpr tick overload_memory_ms = 2'000;
/// A link that brings this much between two polls, in reads that end inside a message, is taken to
/// be saturated.
constexpr std::uint64_t saturated_bytes = 4'096;

/// An operator who has allowed longer silences expects no earlier failover.
tick scaled(std::chrono::milliseconds threshold, const liveness_options& options) {
  constexpr tick usual = liveness_options{}.suspect_after.count();
  return threshold.count() * std::max<tick>(options.suspect_after.count(), usual) / usual;
}

}  // namespace

bypass_rules::bypass_rules(const liveness_options& options, tick ack_every_ms, std::size_t peers)
    : silent_ms_(scaled(options.bypass_after, options)),
      busy_ms_(scaled(options.bypass_busy_after, options)),
      replicas_ms_(std::max(2 * (silent_ms_ > 0 ? silent_ms_ : busy_ms_) / 3, poll_ms)),
      heartbeat_ms_(options.heartbeat.count()),
      ack_every_ms_(ack_every_ms),
      peers_(peers) {}

// ---- events -------------------------------------------------------------------------------------

std::vector<std::size_t> bypass_rules::on_poll(tick now, bool has_run,
                                               std::span<const sample> peers) {
  const tick passed = now - std::exchange(polled_at_, now).value_or(now);
  // A late poll may precede the replies that have arrived meanwhile.
  const tick ran = has_run && passed <= 2 * poll_ms ? passed : 0;
  clock_ += ran;
  if (passed > 2 * poll_ms && passed >= replicas_ms_) own_pause_at_ = clock_;
  for (std::size_t i = 0; i < peers_.size(); ++i) observe(peers_[i], peers[i].link, ran);
  if (silent_ms_ == 0 && busy_ms_ == 0) return {};
  const bool may_bypass_busy = busy_ms_ > 0 && !is_overload_general();
  for (peer& p : peers_)
    if (ran > 0) judge(p, ran, may_bypass_busy);
  return choose_probes(peers);
}

void bypass_rules::on_reply(std::size_t from) {
  peer& p = peers_[from];
  p.is_probe_in_flight = false;
  p.waited.reset();
  if (p.level == bypass_level::none) return;
  if (p.hold_ms == 0) end_bypass(p);
  else p.has_answered = true;
}

void bypass_rules::on_round_trip(std::size_t from, tick took) {
  std::optional<tick>& shortest = peers_[from].round_trip;
  shortest = std::min(shortest.value_or(took), took);
}

void bypass_rules::on_lost(std::size_t which) { peers_[which] = {.link = peers_[which].link}; }

// ---- decisions ----------------------------------------------------------------------------------

void bypass_rules::observe(peer& p, const coppice::wire::link_progress& link, tick ran) {
  const coppice::wire::link_progress before = std::exchange(p.link, link);
  const bool has_acknowledged = link.acknowledged != before.acknowledged;
  p.unheard_for = link.received == before.received ? p.unheard_for + ran : 0;
  const bool is_stuck = !has_acknowledged && link.unacknowledged > 0 && before.unacknowledged > 0;
  p.unacknowledged_for = is_stuck ? p.unacknowledged_for + ran : 0;
  if (!p.waited) return;
  // The probe or its reply may wait behind large messages.
  const bool is_sending = has_acknowledged && (link.is_full || link.acknowledged < p.probe_end);
  const bool is_receiving = link.received_partway - before.received_partway >= saturated_bytes;
  const std::uint64_t end = link.acknowledged + link.unacknowledged;
  p.probe_end = link.is_full || before.is_full ? end : std::min(end, p.probe_end.value_or(end));
  p.waited = is_sending || is_receiving ? 0 : *p.waited + ran;
  if (overdue(p) >= replicas_ms_) p.late_at = clock_;
}

tick bypass_rules::overdue(const peer& p) const {
  return p.waited ? *p.waited + rounding_ms - 2 * p.round_trip.value_or(0) : 0;
}

bool bypass_rules::is_silent(const peer& p) const {
  const tick round_trip = p.round_trip.value_or(0);
  return !p.link.is_connected || p.unheard_for >= 2 * heartbeat_ms_ ||
         p.unacknowledged_for >= ack_every_ms_ + poll_ms + 2 * round_trip;
}

/// One third of the nodes may be late by faults of their own, and always one. This node counts too.
bool bypass_rules::is_overload_general() const {
  std::size_t observed = 1, late = is_recent(own_pause_at_, overload_memory_ms) ? 1 : 0;
  for (const peer& p : peers_) {
    if (is_silent(p) || (!p.waited && !is_recent(p.probed_at, overload_memory_ms))) continue;
    ++observed;
    if (p.level != bypass_level::none || overdue(p) >= poll_ms ||
        is_recent(p.late_at, overload_memory_ms))
      ++late;
  }
  return late > std::max<std::size_t>(1, observed / 3);
}

void bypass_rules::judge(peer& p, tick ran, bool may_bypass_busy) {
  const tick late = overdue(p);
  if (late < replicas_ms_) {
    if (p.level == bypass_level::none || !p.has_answered) return;
    p.calm_for += ran;
    if (p.calm_for >= p.hold_ms && late < poll_ms) end_bypass(p);
    return;
  }
  p.calm_for = 0;
  const tick threshold = is_silent(p) ? silent_ms_ : may_bypass_busy ? busy_ms_ : 0;
  if (threshold == 0) return;
  if (p.level == bypass_level::none)
    p.hold_ms = is_recent(p.returned_at, relapse_ms)
                    ? std::clamp(2 * p.hold_ms, first_hold_ms, longest_hold_ms)
                    : 0;
  p.level = std::max(p.level, late >= threshold ? bypass_level::durable : bypass_level::replicas);
}

void bypass_rules::end_bypass(peer& p) const {
  p.level = bypass_level::none;
  p.has_answered = false;
  p.calm_for = 0;
  p.returned_at = clock_;
}

std::vector<std::size_t> bypass_rules::choose_probes(std::span<const sample> samples) {
  std::vector<std::size_t> chosen;
  const auto probe = [&](std::size_t i) {
    peer& p = peers_[i];
    if (!p.round_trip || std::exchange(p.is_probe_in_flight, true)) return;
    chosen.push_back(i);
    p.probed_at = clock_;
    if (p.waited) return;
    p.waited = 0;
    p.probe_end = p.link.acknowledged + p.link.unacknowledged;
  };
  for (std::size_t i = 0; i < peers_.size(); ++i) {
    const peer& p = peers_[i];
    const bool is_undecided = overdue(p) >= poll_ms && p.level != bypass_level::durable;
    if (samples[i].has_requests || p.waited || p.level != bypass_level::none) probe(i);
    for (std::size_t step = 1, found = 0; is_undecided && step < peers_.size(); ++step) {
      const std::size_t other = (i + step) % peers_.size();
      if (peers_[other].round_trip && !is_silent(other) && found++ < witnesses) probe(other);
    }
  }
  return chosen;
}

// ---- answers ------------------------------------------------------------------------------------

bool bypass_rules::has_missing_peer() const {
  return std::ranges::any_of(peers_, [this](const peer& p) {
    return p.level == bypass_level::durable || (p.round_trip && p.unheard_for >= 3 * heartbeat_ms_);
  });
}

bool bypass_rules::bypasses_self() const {
  return is_recent(own_pause_at_, longest_hold_ms + first_hold_ms) &&
         std::ranges::any_of(peers_, [](const peer& p) {
           return p.holds_bypass_of_self && p.level == bypass_level::none;
         });
}

}  // namespace coppice::detail
