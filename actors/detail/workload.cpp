// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/workload_private.hpp>

#include <coppice/actors/detail/ownership_private.hpp>

namespace coppice::detail {

activity activity_of(const cell& actor) noexcept {
  // Once the actor is seen parked, what it has left behind is visible.
  const bool is_parked = actor.is_idle();
  const cell_state state = actor.state();
  if (state == cell_state::ended) return {};
  const bool is_waiting = actor.waits() > 0 && counts_waits(actor);
  return {.has_messages = actor.depth() > 0,
          .has_postponed = actor.postponed_count() > 0,
          .is_active = state == cell_state::down
                           ? actor.incarnation() == 0
                           : !is_parked || state != cell_state::running || is_waiting};
}

workload workload_of(const cell& actor) noexcept {
  const std::uint64_t handled = actor.handled();
  workload all{.own = activity_of(actor), .descendants = {}};
  const ownership* const owned = actor.find_ownership();
  if (!owned) return all;
  if (owned->busy) owned->busy->describe(all);
  all.has_delegated =
      owned->delegated > 0 && actor.now() < owned->last_delegated_at + actor.shutdown_ms();
  // A descendant may have passed its work to the actor meanwhile, and even have got it back.
  if (!all.own.is_busy()) all.own = activity_of(actor);
  all.own.is_active = all.own.is_active || actor.handled() != handled;
  return all;
}

bool mailbox_drain::is_finished(const cell& actor) noexcept {
  const workload work = workload_of(actor);
  // The actor gets no new messages, so only a timer or its open work can release postponed ones.
  const bool has_messages = work.has_messages() || work.descendants.has_postponed ||
                            (work.own.has_postponed && (work.is_busy() || actor.has_timers()));
  if (has_messages || turns_until_ == 0) turns_until_ = actor.now() + last_turns_ms;
  return !has_messages &&
         (actor.owned_count() == 0 || !work.is_busy() || actor.now() >= turns_until_);
}

}  // namespace coppice::detail
