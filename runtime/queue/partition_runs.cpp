// SPDX-License-Identifier: BSD-3-Clause
// An inbox sends consecutive messages of one sender to one receiver together, so that they share
// their commits. See "Runs" in docs/internals/outbox.md.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/bounded_reader.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

void partition::send_followers(pending_delivery& first) {
  std::uint32_t left = schedule_.run_length(first.number);
  // An exception makes the uncommitted handlers of a run repeat, which one attempt must not cause.
  if (left == 0 || limiter_->spec.retry.tries == 1 || search_.is_active() ||
      ledger_.origin_of(first.number) || limiter_->outcomes.is_active(here_.now()))
    return;
  for (pending_delivery* last = &first; last && left > 0; --left) last = send_follower(*last);
}

/// A message that needs any special treatment waits until it is the first of its key.
partition::pending_delivery* partition::send_follower(pending_delivery& last) {
  constexpr std::size_t max_body_bytes = std::size_t{16} << 10;
  const std::uint64_t number = schedule_.follower_of(last.number),
                      uncommitted = engine_.first_uncommitted();
  if (number == 0 || (uncommitted != 0 && number >= uncommitted) || ledger_.origin_of(number))
    return nullptr;
  auto p = std::make_unique<pending_delivery>(*this, number, false);
  if (!engine_.take(number, p->what)) return nullptr;
  const event_row& e = p->what.event;
  const std::int64_t age = wall_now() - ms_of(e.born);
  if (e.shape != last.what.event.shape || e.body.size() > max_body_bytes ||
      age > limiter_->spec.life.count() || !limiter_->try_enter())
    return nullptr;
  reader from = bounded_reader(e.body);
  request* const what = decode_delivery(e, from);
  if (!what) {
    limiter_->give_back();
    return nullptr;
  }
  p->route = policy_->route(*what, e.key);
  p->follows = last.number;
  last.follower = number;
  followers_.try_emplace(number);
  schedule_.take_follower(number);
  limiter_->observe_delay(age - e.born_ms);
  send(std::move(p), what);
  return in_flight_.back();
}

/// A follower that was refused, or whose predecessor has failed, uses no attempt. If it was
/// applied, the receiver recognises its next delivery.
void partition::settle_in_order(delivery_outcome next) {
  if (const auto early = followers_.find(next.delivery->number); early != followers_.end()) {
    early->second = std::move(next);
    return;
  }
  for (;;) {
    const pending_delivery& p = *next.delivery;
    auto follower = followers_.extract(p.follower);
    const bool has_failed = next.code != errc{};
    if (has_failed && follower) {
      const auto running = std::ranges::find(in_flight_, p.follower, &pending_delivery::number);
      (follower.mapped() ? *follower.mapped()->delivery : **running).follows_failure = true;
    }
    if (p.follows != 0 && ((has_failed && (!next.begun || p.follows_failure)) ||
                           schedule_.find(p.number)->is_following)) {
      give_back(p.number);
    } else {
      if (has_failed) schedule_.on_failure(p.number);
      settle_or_postpone(std::move(next.delivery), next.code, next.begun, std::move(next.why));
    }
    if (!follower || !follower.mapped()) return;
    next = std::move(*follower.mapped());
  }
}

void partition::abandon_runs() {
  for (const auto& [number, outcome] : std::exchange(followers_, {}))
    if (outcome) give_back(number);
}

}  // namespace coppice::detail
