// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/decision.hpp>

/// How a supervisor's decision logic handles calls.
namespace coppice {

void decision::start_added(child_index child, call_id call, actions& out, bool stays) {
  record& r = children_[child];
  if (phase_ != phase::up) {
    answer(call, child, errc::restarting, out);
    remove(child, exit_reason::shutdown(), out);
    return;
  }
  r.start = stays ? started_by::itself : started_by::start_call;
  wait(r, call, true);
  launch(child, false, out);
}

void decision::terminate_child(child_index child, call_id call, actions& out) {
  record& r = children_[child];
  switch (r.state) {
    case child_state::removed: answer(call, child, errc::not_found, out); return;
    case child_state::stopped: answer(call, child, errc{}, out); return;
    case child_state::restarting:
    case child_state::parked:
      set(r, child_state::stopped);
      end_row(r);
      answer(call, child, errc{}, out);
      if (spec_.strategy == strategy::simple_one_for_one) {
        remove(child, exit_reason::shutdown(), out);
        return;
      }
      if (alone() && backs_off(r)) return hold(child, out);
      // Children that the group restart had not reached stay as they are: they are not started now.
      for (child_index c = first_; c != no_child; c = next(c))
        if (children_[c].state == child_state::stopped) hold(c, out);
      return;
    case child_state::ended: {
      wait(r, call, false);
      const exit_reason reason = trouble_of(r).last;
      is_down(child, reason, out);
      return;
    }
    case child_state::starting:
    case child_state::running:
      wait(r, call, false);
      stop_child(child, out);
      return;
    case child_state::stopping:
    case child_state::killing:
      r.late = false;
      wait(r, call, false);
      return;
  }
}

void decision::restart_child(child_index child, call_id call, actions& out) {
  record& r = children_[child];
  switch (r.state) {
    case child_state::removed: answer(call, child, errc::not_found, out); return;
    case child_state::running:
    case child_state::ended: answer(call, child, errc::running, out); return;
    case child_state::stopped:
    case child_state::parked:
      if (phase_ != phase::up) break;
      r.armed = deadline_kind::none;
      r.start = started_by::restart_call;
      wait(r, call, true);
      launch(child, true, out);
      return;
    default: break;
  }
  answer(call, child, errc::restarting, out);
}

void decision::delete_child(child_index child, call_id call, actions& out) {
  record& r = children_[child];
  switch (r.state) {
    case child_state::removed: answer(call, child, errc::not_found, out); return;
    case child_state::stopped:
      if (r.step == none) {
        answer(call, child, errc{}, out);
        remove(child, exit_reason::shutdown("deleted"), out);
        return;
      }
      break;
    case child_state::restarting:
    case child_state::parked: break;
    default: answer(call, child, errc::running, out); return;
  }
  answer(call, child, errc::restarting, out);
}

void decision::wait(record& r, call_id call, bool for_start) {
  if (call == no_call) return;
  std::uint32_t at = static_cast<std::uint32_t>(calls_.size());
  if (free_calls_.empty()) {
    calls_.emplace_back();
  } else {
    at = free_calls_.back();
    free_calls_.pop_back();
  }
  calls_[at] = {call, std::exchange(r.calls, at), for_start};
}

void decision::answer(call_id call, child_index child, errc code, actions& out) {
  if (call != no_call)
    out.push_back({.what = action::kind::answer, .code = code, .child = child, .call = call});
}

/// Answers all calls that wait for this child to start or to stop.
void decision::answer_all(record& r, bool for_start, const action& how, actions& out) {
  for (std::uint32_t* link = &r.calls; *link != none;) {
    const std::uint32_t at = *link;
    if (calls_[at].for_start != for_start) {
      link = &calls_[at].next;
      continue;
    }
    *link = calls_[at].next;
    free_calls_.push_back(at);
    out.push_back(how);
    out.back().call = calls_[at].call;
  }
}

}  // namespace coppice
