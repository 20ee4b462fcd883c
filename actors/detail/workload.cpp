// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/workload_private.hpp>

namespace coppice::detail {

std::string_view name(workload work) noexcept {
  switch (work) {
    case workload::none: break;
    case workload::messages: return "has waiting messages";
    case workload::postponed: return "has postponed messages";
    case workload::turn: return "is in a handler, or waits for a reply";
    case workload::reply: return "owes a reply";
    case workload::descendants: return "has busy children";
  }
  return "is idle";
}

workload own_workload_of(const cell& actor) noexcept {
  // Once the actor is seen parked, what it has left behind is visible.
  const bool is_parked = actor.is_idle();
  const cell_state state = actor.state();
  if (state == cell_state::ended) return workload::none;
  if (actor.depth() > 0) return workload::messages;
  if (actor.postponed_count() > 0) return workload::postponed;
  // A supervisor waits for the deadline of a child's start even after that child has started.
  const bool is_waiting = actor.waits() > 0 && !actor.type().child_report;
  const bool is_active = state == cell_state::down
                             ? actor.incarnation() == 0
                             : !is_parked || state != cell_state::running || is_waiting;
  return is_active ? workload::turn : workload::none;
}

workload workload_of(const cell& actor) noexcept {
  const std::uint64_t handled = actor.handled();
  if (const workload own = own_workload_of(actor); own != workload::none) return own;
  work_tracker* const tracker = actor.find_tracker();
  if (!tracker) return workload::none;
  if (const workload shared = tracker->work(actor.now()); shared != workload::none) return shared;
  // A descendant may have passed its work to the actor meanwhile, and even have got it back.
  const workload own = own_workload_of(actor);
  return own == workload::none && actor.handled() != handled ? workload::turn : own;
}

/// A subtree's actor may never get its turn to start, for example below a parked supervisor.
bool work_tracker::has_work(const cell& x, bool was_spawned) noexcept {
  const workload own = own_workload_of(x);
  return was_spawned || x.incarnation() > 0 ? own != workload::none : own == workload::messages;
}

void work_tracker::on_spawn(cell& child) {
  const std::lock_guard lock{mutex_};
  if (has_work(child, true)) busy_[&child].was_spawned = true;
}

void work_tracker::update(cell& x) {
  const std::lock_guard lock{mutex_};
  const auto at = busy_.find(&x);
  if (has_work(x, at != busy_.end() && at->second.was_spawned)) busy_.try_emplace(&x);
  else if (at != busy_.end() && at->second.pushes == 0) busy_.erase(at);
}

void work_tracker::begin_push(cell& to) {
  const std::lock_guard lock{mutex_};
  ++busy_[&to].pushes;
}

void work_tracker::end_push(cell& to) {
  const std::lock_guard lock{mutex_};
  const auto at = busy_.find(&to);
  if (--at->second.pushes == 0 && !has_work(to, at->second.was_spawned)) busy_.erase(at);
}

work_tracker::slot work_tracker::open_slot(tick deadline, bool is_own) {
  const std::lock_guard lock{mutex_};
  std::multiset<tick>& slots = is_own ? own_slots_ : other_slots_;
  return {&slots, slots.insert(slots.end(), deadline)};
}

void work_tracker::close_slot(slot answered) {
  const std::lock_guard lock{mutex_};
  answered.of->erase(answered.deadline);
}

bool work_tracker::owes_reply(tick now) {
  const std::lock_guard lock{mutex_};
  return has_time(own_slots_, now) || has_time(other_slots_, now);
}

workload work_tracker::work(tick now) {
  const std::lock_guard lock{mutex_};
  if (has_time(own_slots_, now)) return workload::reply;
  return busy_.empty() && !has_time(other_slots_, now) ? workload::none : workload::descendants;
}

}  // namespace coppice::detail
