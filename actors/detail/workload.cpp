// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/workload_private.hpp>

#include <coppice/actors/detail/ownership_private.hpp>

#include <algorithm>

namespace coppice::detail {

activity activity_of(const cell& actor) noexcept {
  // Once the actor is seen parked, what it has left behind is visible.
  const bool is_parked = actor.is_idle();
  const cell_state state = actor.state();
  if (state == cell_state::ended) return {};
  return {.has_messages = actor.depth() > 0,
          .has_postponed = actor.postponed_count() > 0,
          .is_active = state == cell_state::down
                           ? actor.incarnation() == 0
                           : !is_parked || state != cell_state::running || actor.waits() > 0};
}

workload workload_of(const cell& actor) noexcept {
  const std::uint64_t handled = actor.handled();
  workload all{.own = activity_of(actor), .descendants = {}};
  const ownership* const owned = actor.find_ownership();
  if (!owned) return all;
  if (owned->busy) all.descendants = owned->busy->sum();
  all.has_delegated =
      owned->delegated > 0 && actor.now() < owned->last_delegated_at + actor.shutdown_ms();
  // A descendant may have passed its work to the actor meanwhile, and even have got it back.
  if (!all.own.is_busy()) all.own = activity_of(actor);
  all.own.is_active = all.own.is_active || actor.handled() != handled;
  return all;
}

bool mailbox_drain::is_finished(const cell& actor) noexcept {
  const workload work = workload_of(actor);
  // No new message will come that could release postponed ones.
  const bool has_messages = work.has_messages() || work.descendants.has_postponed ||
                            (work.own.has_postponed && (work.is_busy() || actor.has_timers()));
  if (has_messages || turns_until_ == 0) turns_until_ = actor.now() + last_turns_ms;
  return !has_messages &&
         (actor.owned_count() == 0 || !work.is_busy() || actor.now() >= turns_until_);
}

void busy_descendants::update(cell& x) {
  const std::lock_guard lock{mutex_};
  if (!activity_of(x).is_empty()) all_.try_emplace(&x, 0);
  else if (const auto at = all_.find(&x); at != all_.end() && at->second == 0) all_.erase(at);
}

void busy_descendants::begin_push(cell& to) {
  const std::lock_guard lock{mutex_};
  ++all_[&to];
}

void busy_descendants::end_push(cell& to) {
  const std::lock_guard lock{mutex_};
  const auto at = all_.find(&to);
  if (--at->second == 0 && activity_of(to).is_empty()) all_.erase(at);
}

/// A descendant that has just finished is still listed, and may have sent to one that was read
/// before it. It therefore counts as active.
activity busy_descendants::sum() const noexcept {
  const std::lock_guard lock{mutex_};
  activity all;
  for (const auto& [x, pushes] : all_) {
    const activity one = activity_of(*x);
    all.has_messages = all.has_messages || one.has_messages;
    all.has_postponed = all.has_postponed || one.has_postponed;
    all.is_active = all.is_active || one.is_active || one.is_empty() || pushes > 0;
    if (all.has_messages) break;
  }
  return all;
}

std::vector<cell_ptr> busy_descendants::list() const {
  const std::lock_guard lock{mutex_};
  std::vector<cell_ptr> all;
  all.reserve(all_.size());
  for (const auto& [x, pushes] : all_) all.emplace_back(x);
  // The order of a hash table would make a simulation depend on addresses.
  std::ranges::sort(all, {}, [](const cell_ptr& x) { return x->number(); });
  return all;
}

}  // namespace coppice::detail
