// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/decision.hpp>

#include <coppice/supervision/verdict.hpp>

/// Handles a child's failure: an immediate restart, a restart after a backoff, or giving up.
namespace coppice {

namespace {

std::string more_than(const intensity& limit) {
  return "needed more than " + std::to_string(limit.restarts) + " restarts in " +
         std::to_string(limit.period.count()) + " ms";
}

/// Children that stop when their work is done are the usual cause of an exhausted supervisor.
const char* remedy_for(const exit_reason& last, const child_names& names) noexcept {
  return last.clean() && names.suggests_options
             ? "; the child stopped normally, but a `permanent` child is always restarted: "
               "set `.restart = coppice::temporary` if it should end when its work is done"
             : "";
}

/// A pseudo-random number for each `n` (Steele, Lea and Flood 2014: SplitMix).
std::uint64_t drawn(std::uint64_t seed, std::uint64_t n) noexcept {
  std::uint64_t x = seed + (n + 1) * 0x9e37'79b9'7f4a'7c15;
  x = (x ^ (x >> 30)) * 0xbf58'476d'1ce4'e5b9;
  x = (x ^ (x >> 27)) * 0x94d0'49bb'1331'11eb;
  return x ^ (x >> 31);
}

}  // namespace

void decision::start_broke(child_index child, const exit_reason& reason, time now, actions& out) {
  record& r = children_[child];
  const auto by = std::exchange(r.start, started_by::itself);
  if (by != started_by::itself && r.step == none) {
    set(r, child_state::stopped);
    answer_all(r, true,
               {.what = action::kind::answer,
                .code = errc::failed,
                .child = child,
                .incarnation = r.incarnation,
                .reason = reason},
               out);
    if (in_plan(child)) return;  // the plan will reach it and find it down
    if (by == started_by::start_call) remove(child, reason, out);
    else if (backs_off(r) && row_of(r).parked) begin_pause(child, now, out);
    else hold(child, out);
    return;
  }
  note_end(r, reason, now);
  report(report_context::start_error, child, reason, out);
  const bool planned = r.step != none;
  if (backs_off(r) && (planned || phase_ == phase::up)) {
    if (planned) leave_plan(child, reason, now, out);
    else recover(child, reason, now, out);
    return;
  }
  if (planned && phase_ == phase::starting) {
    set(r, child_state::stopped);
    end_ = {.what = action::kind::fail_start,
            .reason = exit_reason{
                exit_reason::kind::shutdown,
                make_cause("failed to start child " + id(child), {}, 0, as_cause(child, reason))}};
    stop_all(now, out);
    return;
  }
  if (!planned && phase_ != phase::up) {  // the running plan will reach it and find it down
    set(r, child_state::stopped);
    return;
  }
  if (!planned && policy(r).restart == restart::temporary) return remove(child, reason, out);
  set(r, child_state::restarting);
  out.push_back({.what = action::kind::retry_later, .child = child, .incarnation = r.incarnation});
  if (!planned) return;
  drop_plan();
  phase_ = phase::up;
  judge_waiting(now, out);
}

/// A child with a backoff failed to start in its turn. An independent child is skipped for now;
/// otherwise later children wait for it. The supervisor is up either way: no call waits for a
/// backoff.
void decision::leave_plan(child_index child, const exit_reason& reason, time now, actions& out) {
  if (alone()) {
    recover(child, reason, now, out);
    if (phase_ != phase::starting) return;
    finish_step(children_[child]);
    advance(now, out);
    return;
  }
  drop_plan();
  if (phase_ == phase::starting) out.push_back({.what = action::kind::up});
  phase_ = phase::up;
  recover(child, reason, now, out);
  judge_waiting(now, out);
}

void decision::verdict_on(child_index child, const exit_reason& reason, time now, actions& out) {
  record& r = children_[child];
  if (reason.what() == exit_reason::kind::renewed && policy(r).restart != restart::temporary)
    return start_again(child, now, out);
  const verdict v = coppice::judge(policy(r).restart, reason);
  if (v.reported) report(report_context::child_terminated, child, reason, out);
  if (v.then == verdict::next::restart) {
    recover(child, reason, now, out);
    return;
  }
  const bool significant = policy(r).significant;
  const cause_ptr cause = significant ? as_cause(child, reason) : nullptr;
  const bool kept = v.then == verdict::next::keep && spec_.strategy != strategy::simple_one_for_one;
  set(r, child_state::stopped);
  if (kept) hold(child, out);
  else remove(child, reason, out);
  if (!significant || spec_.auto_shutdown == auto_shutdown::never) return;
  if (spec_.auto_shutdown == auto_shutdown::all_significant &&
      (significant_ > 0 || significant_waits()))
    return;
  end_ = {.what = action::kind::exit, .reason = exit_reason::shutdown()};
  if (!spec_.exhausted_is_shutdown)
    end_.reason = exit_reason{exit_reason::kind::shutdown,
                              make_cause(spec_.auto_shutdown == auto_shutdown::any_significant
                                             ? "a significant child has ended"
                                             : "the last significant child has ended",
                                         {}, 0, cause)};
  stop_all(now, out);
}

/// Counts the failure of a child that ended or could not start and needs a restart. The child is
/// restarted immediately or after a backoff, unless the failure exceeds a limit. A crash in a
/// queue's delivery counts only against its message.
void decision::recover(child_index child, const exit_reason& reason, time now, actions& out) {
  record& r = children_[child];
  const bool pauses = backs_off(r);
  // A parked child may keep failing indefinitely, so other children's failures matter more.
  if (!pauses || !row_of(r).parked) remember(child, reason);
  if (detail::delivery_crash::is(reason) && r.started_at != never)
    return start_again(child, now, out);
  if (pauses && spec_.backoff_only_for_starts && r.started_at != never && row_of(r).has_served) {
    end_row(r);
    return start_again(child, now, out);
  }
  if (auto why = pauses ? out_of_tries(child, reason) : overspent(child, reason, now)) {
    set(r, child_state::stopped);
    give_up(child, std::move(why), now, out);
    return;
  }
  if (pauses) put_off(child, now, out);
  else start_again(child, now, out);
}

void decision::start_again(child_index child, time now, actions& out) {
  record& r = children_[child];
  ++trouble_of(r).restarts;
  switch (spec_.strategy) {
    case strategy::one_for_one:
    case strategy::simple_one_for_one: launch(child, drops_mailbox(r), out); return;
    case strategy::one_for_all:
    case strategy::rest_for_one: regroup(child, now, out); return;
  }
}

/// Null while both budgets have restarts left; otherwise which one is exhausted, and by what.
cause_ptr decision::overspent(child_index child, const exit_reason& reason, time now) {
  trouble& t = trouble_of(children_[child]);
  if (spec_.per_child && !t.own.spend(now, *spec_.per_child, spec_.window))
    return make_cause("child " + id(child) + ' ' + more_than(*spec_.per_child) +
                          ", the limit of each child" + remedy_for(reason, names_),
                      {}, 0, as_cause(child, reason));
  if (!budget_.spend(now, spec_.intensity, spec_.window))
    return make_cause("the children " + more_than(spec_.intensity) + ", the supervisor's limit" +
                          remedy_for(reason, names_),
                      {}, 0, as_cause(child, reason));
  return nullptr;
}

void decision::give_up(child_index child, cause_ptr why, time now, actions& out) {
  const exit_reason exhausted{exit_reason::kind::exhausted, std::move(why)};
  report(report_context::shutdown, child, exhausted, out);
  if (!escalates_) return remove(child, trouble_of(children_[child]).last, out);
  end_ = {.what = action::kind::exit,
          .reason = spec_.exhausted_is_shutdown ? exit_reason::shutdown() : exhausted};
  stop_all(now, out);
}

void decision::remember(child_index child, const exit_reason& reason) {
  record& r = children_[child];
  const trouble& t = trouble_of(r);
  restart_record entry{child, {}, r.incarnation, t.last_at, t.last_up, reason};
  if (history_.size() < history_length) {
    history_.push_back(std::move(entry));
    return;
  }
  history_[oldest_] = std::move(entry);
  oldest_ = (oldest_ + 1) % history_length;
}

// ---- backoff --------------------------------------------------------------------------------

detail::failure_row& decision::row_of(record& r) {
  auto& row = trouble_of(r).row;
  if (!row) row = std::make_unique<detail::failure_row>();
  return *row;
}

/// Null while the child may be retried, or is parked.
cause_ptr decision::out_of_tries(child_index child, const exit_reason& reason) {
  const child_options& spec = policy(children_[child]);
  detail::failure_row& row = row_of(children_[child]);
  if (row.add(spec.backoff)) return nullptr;
  row.parked = spec.park;
  if (row.parked) return nullptr;
  const bool suggests_park = names_.suggests_options && alone() && !reason.clean();
  const char* const remedy =
      suggests_park ? "; set `.park = true` if its parent and the other children can run without it"
                    : remedy_for(reason, names_);
  return make_cause("child " + id(child) + " has failed " + std::to_string(row.length) +
                        " times in a row, and its backoff allows " +
                        std::to_string(spec.backoff.max_attempts) + " tries" + remedy,
                    {}, 0, as_cause(child, reason));
}

/// The rest of its group is stopped immediately, and the backoff starts once that is down.
/// Otherwise a child that is slow to stop would use up the delay.
void decision::put_off(child_index child, time now, actions& out) {
  if (alone()) {
    begin_pause(child, now, out);
    return;
  }
  phase_ = phase::regrouping;
  set(children_[child], child_state::restarting);
  pausing_ = child;
  plan_group_stop(child);
  plan_.begin(ready_);
  advance(now, out);
}

void decision::begin_pause(child_index child, time now, actions& out) {
  record& r = children_[child];
  detail::failure_row& row = row_of(r);
  const retry_options& b = policy(r).backoff;
  const auto act = [&out](action::kind what, child_index of, std::uint32_t incarnation) -> action& {
    return out.emplace_back(action{.what = what, .child = of, .incarnation = incarnation});
  };
  if (row.parked) {
    act(action::kind::park, child, r.incarnation);
  } else if (alone()) {
    if (drops_mailbox(r) || policy(r).kind == child_kind::supervisor)
      act(action::kind::clear, child, r.incarnation).drop_mailbox = drops_mailbox(r);
  } else {
    for (child_index c = group_of(child); c != no_child; c = next(c))
      act(action::kind::clear, c, children_[c].incarnation).drop_mailbox = true;
  }
  const std::uint64_t chance = drawn(chance_, std::uint64_t{child} << 32 | r.incarnation);
  const time pause = row.parked ? detail::pause_after({b.max_delay, b.max_delay, 1}, 1, chance)
                                : detail::pause_after(b, row.length, chance);
  row.waits(now, pause);
  r.armed = deadline_kind::pause;
  set(r, row.parked ? child_state::parked : child_state::restarting);
  action& a = act(action::kind::retry_later, child, r.incarnation);
  a.which = r.armed;
  a.after = pause;
}

/// While a plan runs, this is deferred until the plan ends, because the plan may start the child.
void decision::pause_over(child_index child, time now, actions& out) {
  if (phase_ == phase::up) start_again(child, now, out);
  else if (phase_ != phase::stopping) waiting_.push_back({child, children_[child].incarnation});
}

void decision::end_row(record& r) {
  r.armed = deadline_kind::none;
  if (r.trouble == none || !troubles_[r.trouble].row) return;
  troubles_[r.trouble].row->length = 0;
  troubles_[r.trouble].row->settled();
}

/// Whether a significant child is down only because its group waits for a restart.
bool decision::significant_waits() const {
  if (alone()) return false;
  for (child_index c = first_; c != no_child; c = next(c)) {
    if (children_[c].state != child_state::restarting || !backs_off(children_[c])) continue;
    for (c = group_of(c); c != no_child; c = next(c))
      if (policy(children_[c]).significant) return true;
    return false;
  }
  return false;
}

}  // namespace coppice
