// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/decision.hpp>

/// Plans: the ordered start, group restarts, the ordered stop, and failures deferred until a plan
/// ends.
namespace coppice {

void decision::drop_plan() {
  for (child_index c = first_; c != no_child; c = next(c)) children_[c].step = none;
  plan_.clear();
  ready_.clear();
  taken_ = 0;
  resting_ = false;
  constructing_ = none;
}

/// Stops the other children of the group in reverse order. The group is all children or, under
/// `rest_for_one`, this child and those after it.
void decision::plan_group_stop(child_index child) {
  const child_index from = group_of(child);
  for (child_index c = last_; c != no_child; c = c == from ? no_child : children_[c].previous)
    if (c != child) plan_.then(plan::stop, c);
}

/// Stops the rest of the group, then starts the whole group in order, including children that were
/// already stopped. Temporary children lose their spec.
void decision::regroup(child_index child, time now, actions& out) {
  phase_ = phase::regrouping;
  set(children_[child], child_state::stopped);
  const child_index from = group_of(child);
  if (from == first_) plan_.reserve(2 * size_);
  plan_group_stop(child);
  for (child_index c = from; c != no_child; c = next(c))
    if (policy(children_[c]).restart != restart::temporary) plan_.then(plan::start, c);
  plan_.begin(ready_);
  advance(now, out);
}

void decision::stop_all(time now, actions& out) {
  phase_ = phase::stopping;
  pausing_ = no_child;
  drop_plan();
  const bool together = brutal_ || overlaps_ || spec_.strategy == strategy::simple_one_for_one;
  plan_.reserve(size_);
  if (together) ready_.reserve(size_);
  for (child_index c = last_; c != no_child; c = children_[c].previous)
    together ? plan_.add(plan::stop, c) : plan_.then(plan::stop, c);
  plan_.begin(ready_);
  advance(now, out);
}

/// Whether the running plan, if any, still has a step for the child.
bool decision::in_plan(child_index child) const noexcept {
  for (plan::step_id i = 0; i < plan_.size(); ++i)
    if (plan_[i].child == child) return true;
  return false;
}

void decision::finish_step(record& r) {
  if (r.step == none) return;
  if (r.step == constructing_) constructing_ = none;
  plan_.done(std::exchange(r.step, none), ready_);
}

/// Executes a step of the plan. True: it completed immediately.
bool decision::take(plan::step_id step, actions& out) {
  const auto [what, child] = plan_[step];
  record& r = children_[child];
  if (what == plan::start) {
    r.step = step;
    if (overlaps_) constructing_ = step;
    launch(child, phase_ == phase::regrouping || r.incarnation > 0, out);
    return false;
  }
  switch (r.state) {
    case child_state::removed: return true;
    case child_state::ended:
      r.step = step;
      is_down(child, exit_reason{trouble_of(r).last}, out);
      return false;  // it has finished the step itself
    case child_state::stopped:
    case child_state::restarting:
    case child_state::parked:
      r.armed = deadline_kind::none;
      set(r, child_state::stopped);
      if (up() && policy(r).restart == restart::temporary)
        remove(child, exit_reason::shutdown(), out);
      return true;
    case child_state::starting:
    case child_state::running: stop_child(child, out); break;
    case child_state::stopping:
      if (brutal_) kill_child(child, out);
      break;
    case child_state::killing: break;
  }
  r.late = false;
  r.step = step;
  return false;
}

/// Executes the ready steps; those that do not fit into this batch are left to `go_on`.
void decision::advance(time now, actions& out) {
  while (taken_ < ready_.size()) {
    if (resting_ || constructing_ != none) return;
    if (out.size() >= batch) {
      resting_ = true;
      out.push_back({.what = action::kind::rest});
      return;
    }
    const plan::step_id step = ready_[taken_++];
    if (take(step, out)) plan_.done(step, ready_);
  }
  ready_.clear();
  taken_ = 0;
  if (!plan_.finished()) return;
  switch (phase_) {
    case phase::starting: out.push_back({.what = action::kind::up}); [[fallthrough]];
    case phase::regrouping:
      phase_ = phase::up;
      plan_.clear();
      if (pausing_ != no_child) begin_pause(std::exchange(pausing_, no_child), now, out);
      judge_waiting(now, out);
      return;
    case phase::stopping:
      phase_ = phase::over;
      plan_.clear();
      out.push_back(std::exchange(end_, {action::kind::exit}));
      return;
    default: return;
  }
}

void decision::judge_waiting(time now, actions& out) {
  while (phase_ == phase::up && judged_ < waiting_.size()) {
    const notice n = waiting_[judged_++];
    record* r = current(n.child, n.incarnation);
    if (!r) continue;
    if (r->state == child_state::ended) {  // otherwise a plan has absorbed it
      const exit_reason reason = trouble_of(*r).last;
      verdict_on(n.child, reason, now, out);
    } else if (r->state == child_state::restarting && r->armed == deadline_kind::none &&
               backs_off(*r)) {
      start_again(n.child, now, out);
    }
  }
  if (judged_ < waiting_.size()) return;
  waiting_.clear();
  judged_ = 0;
}

}  // namespace coppice
