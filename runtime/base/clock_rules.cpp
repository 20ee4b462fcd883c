// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/clock_rules_private.hpp>

#include <algorithm>
#include <cstdlib>
#include <limits>

namespace coppice::detail {

namespace {

std::string rounded_seconds(std::int64_t ms) {
  return std::to_string((std::abs(ms) + 500) / 1'000) + " s";
}

}  // namespace

void clock_rules::join(std::string node, const std::vector<std::string>& peers) {
  own_clock_ = "the wall clock of node " + std::move(node);
  peers_.clear();
  for (const std::string& name : peers) peers_.push_back({name});
}

void clock_rules::observe(clock_reading now) {
  const std::int64_t before = offset();
  now_ = now;
  if (!started_at_) {
    started_at_ = now.monotonic;
  } else if (std::abs(offset() - before) > tolerance) {
    ++jumps_;
    reports_.push_back({true, describe_jump(offset() - before)});
    jump_ = jump{now.monotonic, jump_ ? jump_->offset_before : before};
  }
  if (jump_ && (std::abs(offset() - jump_->offset_before) <= tolerance ||
                now.monotonic - jump_->at >= memory))
    jump_.reset();
  for (peer_clock& peer : peers_) update(peer);
  decide();
}

void clock_rules::compare(std::size_t peer, const clock_answer& theirs) {
  constexpr std::int64_t wall_limit = std::int64_t{1} << 53;  // keeps all sums in range
  const std::int64_t now = now_.monotonic;
  if (theirs.asked_at > now || theirs.asked_at < now - tolerance) return;
  const std::int64_t wall = std::clamp(theirs.wall, -wall_limit, wall_limit);
  peers_[peer].last = comparison{now, wall - now, wall - theirs.asked_at, theirs.has_jumped};
  update(peers_[peer]);
  decide();
}

void clock_rules::update(peer_clock& peer) {
  if (peer.last && now_.monotonic - peer.last->at >= memory) peer = {std::move(peer.name)};
  if (!peer.last) return;
  peer.ahead = std::clamp(offset(), peer.last->lowest_offset, peer.last->highest_offset) - offset();
  const bool differs = std::abs(peer.ahead) > (peer.differs ? recovery : tolerance);
  if (std::exchange(peer.differs, differs) == differs) return;
  reports_.push_back(
      {differs, differs ? describe(peer) : own_clock_ + " agrees with that of node " + peer.name});
}

void clock_rules::decide() {
  std::size_t compared = 0, agreeing = 0;
  bool is_any_behind = false, is_confirmed = false;
  for (const peer_clock& peer : peers_) {
    if (!peer.last) continue;
    ++compared;
    agreeing += peer.differs ? 0 : 1;
    is_any_behind |= peer.differs && peer.ahead < 0;
    is_confirmed |= !peer.differs && !peer.last->has_jumped;
  }
  const bool has_majority = 2 * (agreeing + 1) > compared + 1;
  if (has_majority && is_confirmed) jump_.reset();
  const bool is_starting = !peers_.empty() && compared == 0 &&
                           now_.monotonic - started_at_.value_or(0) < first_comparison;
  const bool was_suspect = trust_ == clock_trust::suspect;
  const bool is_suspect = jump_ || is_any_behind || !has_majority;
  trust_ = is_suspect    ? clock_trust::suspect
           : is_starting ? clock_trust::unverified
                         : clock_trust::trusted;
  if (is_suspect && !was_suspect) reports_.push_back({true, describe_suspicion()});
  if (was_suspect && !is_suspect)
    reports_.push_back({false, own_clock_ + " is trusted again, so stored data expires"});
}

std::int64_t clock_rules::oldest_deletable(std::int64_t max_wait) const noexcept {
  const bool is_settling =
      started_at_ && now_.monotonic - *started_at_ < std::min(settling_time, max_wait);
  return is_settling ? now_.wall - plausible_age : std::numeric_limits<std::int64_t>::min();
}

std::int64_t clock_rules::lag() const noexcept {
  std::int64_t most = jump_ ? std::max<std::int64_t>(jump_->offset_before - offset(), 0) : 0;
  for (const peer_clock& peer : peers_)
    if (peer.differs) most = std::max(most, peer.ahead);
  return most;
}

std::int64_t clock_rules::largest_difference() const noexcept {
  std::int64_t most = 0;
  for (const peer_clock& peer : peers_) most = std::max(most, std::abs(peer.ahead));
  return most;
}

std::vector<std::string> clock_rules::warnings() const {
  std::vector<std::string> all;
  if (jump_) all.push_back(describe_jump(offset() - jump_->offset_before));
  for (const peer_clock& peer : peers_)
    if (peer.differs) all.push_back(describe(peer));
  if (trust_ == clock_trust::suspect) all.push_back(describe_suspicion());
  return all;
}

std::string clock_rules::describe(const peer_clock& peer) const {
  return own_clock_ + " is " + rounded_seconds(peer.ahead) +
         (peer.ahead > 0 ? " behind" : " ahead of") + " that of node " + peer.name;
}

std::string clock_rules::describe_jump(std::int64_t by) const {
  return own_clock_ + " has jumped " + rounded_seconds(by) + (by > 0 ? " forward" : " back");
}

std::string clock_rules::describe_suspicion() const {
  return own_clock_ +
         " is not trusted, so the node expires no stored data: check the time synchronisation of "
         "the machines (docs/concepts/clocks.md)";
}

}  // namespace coppice::detail
