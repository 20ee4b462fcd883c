// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/decision.hpp>

#include <coppice/actors/detail/assert.hpp>
#include <coppice/supervision/verdict.hpp>

#include <algorithm>
#include <iterator>

namespace coppice {

namespace {

bool moves(child_state state) noexcept {
  return state == child_state::starting || state == child_state::stopping ||
         state == child_state::killing;
}

/// There is an incarnation of it.
bool is_there(child_state state) noexcept {
  return state == child_state::running || state == child_state::stopping ||
         state == child_state::killing;
}

/// It is to run, and does not.
bool is_missing(child_state state) noexcept {
  return state == child_state::restarting || state == child_state::parked;
}

/// OTP: it has a pid, or is being restarted.
bool counts_as_there(child_state state) noexcept {
  return state != child_state::stopped && state != child_state::removed;
}

/// In its place at once: most of what a supervisor of many children does is to fill and to read
/// these, and a copy of one that has just been written makes the processor wait.
action& add_to(std::vector<action>& out, action::kind what, child_index child,
               std::uint32_t incarnation) {
  action& a = out.emplace_back();
  a.what = what;
  a.child = child;
  a.incarnation = incarnation;
  return a;
}

}  // namespace

std::string_view name(child_state state) noexcept {
  switch (state) {
    case child_state::stopped: return "stopped";
    case child_state::starting: return "starting";
    case child_state::running: return "running";
    case child_state::ended: return "ended";
    case child_state::restarting: return "restarting";
    case child_state::stopping: return "stopping";
    case child_state::killing: return "killing";
    case child_state::removed: return "removed";
    case child_state::parked: return "parked";
  }
  return "unknown";
}

std::string_view name(report_context about) noexcept {
  switch (about) {
    case report_context::progress: return "progress";
    case report_context::child_terminated: return "child_terminated";
    case report_context::start_error: return "start_error";
    case report_context::shutdown_error: return "shutdown_error";
    case report_context::shutdown: return "shutdown";
  }
  return "unknown";
}

decision::decision(supervisor_spec spec, child_names names, std::uint64_t chance)
    : spec_(spec), names_(names), chance_(chance) {}

std::uint32_t decision::share(child_options policy) {
  policy.id.clear();
  // Children mostly share a few policies; looking further back would make many distinct ones slow.
  constexpr std::ptrdiff_t looked_at = 16;
  const auto known =
      std::find_if(policies_.end() - std::min(looked_at, std::ssize(policies_)), policies_.end(),
                   [&](const shared_policy& p) { return p.users > 0 && p.spec == policy; });
  auto at = static_cast<std::uint32_t>(known - policies_.begin());
  if (known == policies_.end()) {
    if (free_policies_.empty()) {
      policies_.emplace_back();
    } else {
      at = free_policies_.back();
      free_policies_.pop_back();
    }
    policies_[at].spec = std::move(policy);
  }
  ++policies_[at].users;
  return at;
}

child_index decision::add(const child_options& spec, std::uint32_t incarnation) {
  const std::uint32_t at = share(spec);
  child_index child = static_cast<child_index>(children_.size());
  if (free_children_.empty()) {
    detail::require(child < no_child, "a supervisor has too many children");
    children_.emplace_back();
  } else {
    child = free_children_.back();
    free_children_.pop_back();
  }
  record& r = children_[child];
  r = record{};
  r.incarnation = incarnation;
  r.policy = at;
  r.previous = last_;
  (last_ == no_child ? first_ : children_[last_].next) = child;
  last_ = child;
  ++size_;
  if (spec.kind == child_kind::supervisor) ++supervisors_;
  return child;
}

// ---- inputs ---------------------------------------------------------------------------------

void decision::begin(time now, actions& out) {
  if (phase_ != phase::fresh) return;
  phase_ = phase::starting;
  for (child_index c = first_; c != no_child; c = next(c))
    overlaps_ ? plan_.add(plan::start, c) : plan_.then(plan::start, c);
  plan_.begin(ready_);
  advance(now, out);
}

void decision::constructed(child_index child, std::uint32_t incarnation, time now, actions& out) {
  const record* r = current(child, incarnation);
  if (!r || r->step == none || r->step != constructing_) return;
  constructing_ = none;
  advance(now, out);
}

void decision::started(child_index child, std::uint32_t incarnation, time now, actions& out) {
  record* r = current(child, incarnation);
  if (!r || r->state != child_state::starting) return;
  r->armed = deadline_kind::none;
  set(*r, child_state::running);
  r->started_at = now.count();
  r->start = started_by::itself;
  report(report_context::progress, child, {}, out);
  answer_all(*r, true, {.what = action::kind::answer, .running = true, .child = child}, out);
  if (backs_off(*r) && r->trouble != none && row_of(*r).away) {
    row_of(*r).settled();
    add_to(out, action::kind::runs_again, child, incarnation);
  }
  if (r->step == none) return;
  finish_step(*r);
  advance(now, out);
}

void decision::ignored(child_index child, std::uint32_t incarnation, time now, actions& out) {
  record* r = current(child, incarnation);
  // A stop has crossed this report. The child's address may have ended, so no other will follow.
  if (r && (r->state == child_state::stopping || r->state == child_state::killing) &&
      (policy(*r).restart == restart::temporary || spec_.strategy == strategy::simple_one_for_one))
    return gone(child, incarnation, exit_reason::shutdown(), now, out);
  if (!r || r->state != child_state::starting) return;
  r->armed = deadline_kind::none;
  set(*r, child_state::stopped);
  r->start = started_by::itself;
  hold(child, out);
  answer_all(*r, true, {.what = action::kind::answer, .child = child}, out);
  finish_step(*r);
  if (policy(*r).restart == restart::temporary || spec_.strategy == strategy::simple_one_for_one)
    remove(child, exit_reason::normal(), out);
  advance(now, out);
}

void decision::start_failed(child_index child, std::uint32_t incarnation, exit_reason reason,
                            time now, actions& out) {
  gone(child, incarnation, std::move(reason), now, out);
}

void decision::ended(child_index child, std::uint32_t incarnation, exit_reason reason, time now,
                     actions& out, std::uint64_t handled) {
  if (record* r = current(child, incarnation);
      r && r->state == child_state::running && backs_off(*r))
    row_of(*r).ended(policy(*r).backoff, time{now.count() - r->started_at}, reason, handled);
  gone(child, incarnation, std::move(reason), now, out);
}

void decision::judge(child_index child, std::uint32_t incarnation, time now, actions& out) {
  record* r = current(child, incarnation);
  if (!r || r->state != child_state::ended || phase_ != phase::up) return;
  const exit_reason reason = trouble_of(*r).last;
  verdict_on(child, reason, now, out);
}

void decision::deadline(child_index child, std::uint32_t incarnation, deadline_kind which, time now,
                        actions& out) {
  record* r = current(child, incarnation);
  if (!r || which == deadline_kind::none || r->armed != which) return;
  r->armed = deadline_kind::none;
  if (which == deadline_kind::pause) {
    // One thing at a time: then it comes behind what waits for the supervisor.
    if (spec_.serial && phase_ == phase::up)
      add_to(out, action::kind::retry_later, child, incarnation);
    else pause_over(child, now, out);
    return;
  }
  if (which == deadline_kind::stuck) {
    out.push_back({.what = action::kind::stuck, .child = child, .incarnation = incarnation});
    return;
  }
  r->late = which == deadline_kind::start;
  kill_child(child, out);
}

void decision::retry(child_index child, std::uint32_t incarnation, time now, actions& out) {
  record* r = current(child, incarnation);
  if (!r || !is_missing(r->state)) return;
  if (backs_off(*r)) {
    if (r->armed == deadline_kind::none) pause_over(child, now, out);
    return;
  }
  if (phase_ != phase::up) return;
  const exit_reason reason = trouble_of(*r).last;
  recover(child, reason, now, out);
}

void decision::stop(exit_reason reason, time now, actions& out) {
  if (over() || told_) return;
  told_ = true;
  end_ = {.what = action::kind::exit, .reason = std::move(reason)};
  stop_all(now, out);
}

void decision::kill(time now, actions& out) {
  if (over() || brutal_) return;
  brutal_ = told_ = true;
  end_ = {.what = action::kind::exit, .reason = exit_reason::killed()};
  stop_all(now, out);
}

void decision::go_on(time now, actions& out) {
  if (!std::exchange(resting_, false)) return;
  advance(now, out);
}

// ---- one child ------------------------------------------------------------------------------

decision::record* decision::current(child_index child, std::uint32_t incarnation) {
  if (over() || child >= children_.size()) return nullptr;
  record& r = children_[child];
  return r.incarnation == incarnation ? &r : nullptr;
}

void decision::set(record& r, child_state state) {
  moving_ += moves(state);
  moving_ -= moves(r.state);
  active_ += is_there(state);
  active_ -= is_there(r.state);
  missing_ += is_missing(state);
  missing_ -= is_missing(r.state);
  if (policy(r).significant) {
    significant_ += counts_as_there(state);
    significant_ -= counts_as_there(r.state);
  }
  r.state = state;
  if (noting_) changed.push_back(static_cast<child_index>(&r - children_.data()));
}

decision::trouble& decision::trouble_of(record& r) {
  if (r.trouble != none) return troubles_[r.trouble];
  if (free_troubles_.empty()) {
    r.trouble = static_cast<std::uint32_t>(troubles_.size());
    return troubles_.emplace_back();
  }
  r.trouble = free_troubles_.back();
  free_troubles_.pop_back();
  return troubles_[r.trouble];
}

void decision::note_end(record& r, exit_reason reason, time now) {
  trouble& t = trouble_of(r);
  t.last = std::move(reason);
  t.last_at = now;
  t.last_up = time{r.started_at == never ? 0 : now.count() - r.started_at};
}

void decision::remove(child_index child, exit_reason last, actions& out) {
  record& r = children_[child];
  set(r, child_state::removed);
  if (r.trouble != none) {
    for (restart_record& entry : history_)
      if (entry.child == child) {
        entry.child = no_child;
        entry.id = id(child);
      }
    troubles_[r.trouble] = {};
    free_troubles_.push_back(r.trouble);
    r.trouble = none;
  }
  shared_policy& shared = policies_[r.policy];
  if (shared.spec.kind == child_kind::supervisor) --supervisors_;
  if (--shared.users == 0) free_policies_.push_back(r.policy);
  (r.previous == no_child ? first_ : children_[r.previous].next) = r.next;
  (r.next == no_child ? last_ : children_[r.next].previous) = r.previous;
  free_children_.push_back(child);
  --size_;
  add_to(out, action::kind::remove, child, r.incarnation).reason = std::move(last);
}

/// Nobody starts it any more, unless a call or its group's restart does.
void decision::hold(child_index child, actions& out) {
  end_row(children_[child]);
  out.push_back(
      {.what = action::kind::hold, .child = child, .incarnation = children_[child].incarnation});
}

void decision::report(report_context about, child_index child, const exit_reason& reason,
                      actions& out) const {
  action& a = add_to(out, action::kind::report, child, children_[child].incarnation);
  a.about = about;
  a.reason = reason;
}

void decision::launch(child_index child, bool drop_mailbox, actions& out) {
  record& r = children_[child];
  ++r.incarnation;
  r.started_at = never;
  r.armed = deadline_kind::start;
  set(r, child_state::starting);
  action& a = add_to(out, action::kind::start, child, r.incarnation);
  a.which = r.armed;
  a.drop_mailbox = drop_mailbox;
  a.after = policy(r).start_deadline;
}

void decision::stop_child(child_index child, actions& out) {
  record& r = children_[child];
  const auto& how = policy(r).shutdown;
  if (brutal_ || how.what() == shutdown::kind::brutal) {
    kill_child(child, out);
    return;
  }
  const bool limited = how.what() == shutdown::kind::within;
  r.armed = limited ? deadline_kind::shutdown : deadline_kind::stuck;
  set(r, child_state::stopping);
  action& a = add_to(out, action::kind::stop, child, r.incarnation);
  a.which = r.armed;
  a.after = limited ? how.deadline() : spec_.stuck_limit;
  a.drop_mailbox = phase_ != phase::up && (phase_ != phase::stopping || !end_.reason.clean());
  a.reason = exit_reason::shutdown();
}

void decision::kill_child(child_index child, actions& out) {
  record& r = children_[child];
  r.armed = deadline_kind::stuck;
  set(r, child_state::killing);
  action& a = add_to(out, action::kind::kill, child, r.incarnation);
  a.which = r.armed;
  a.late = r.late;
  a.after = spec_.stuck_limit;
  a.reason = exit_reason::killed();
}

/// Nothing of this incarnation runs any more.
void decision::gone(child_index child, std::uint32_t incarnation, exit_reason reason, time now,
                    actions& out) {
  record* r = current(child, incarnation);
  if (!r) return;
  const bool was_late = std::exchange(r->late, false);
  switch (r->state) {
    case child_state::starting:
      r->armed = deadline_kind::none;
      start_broke(child, reason, now, out);
      return;
    case child_state::running:
      set(*r, child_state::ended);
      if (phase_ == phase::up && !spec_.serial) {
        if (policy(*r).restart != restart::temporary) note_end(*r, reason, now);
        verdict_on(child, reason, now, out);
        return;
      }
      // A plan decides: if it still has to stop this child, the end is absorbed; if not, it is
      // judged when the plan is done. Under `serial`, likewise, a call that came first.
      note_end(*r, std::move(reason), now);
      if (!spec_.serial) waiting_.push_back({child, incarnation});
      return;
    case child_state::stopping:
    case child_state::killing:
      r->armed = deadline_kind::none;
      if (was_late) {
        start_broke(
            child,
            exit_reason{exit_reason::kind::start_failed,
                        make_cause("it had not started within " +
                                   std::to_string(policy(*r).start_deadline.count()) + " ms")},
            now, out);
        return;
      }
      is_down(child, reason, out);
      advance(now, out);
      return;
    default: return;  // a second notice of the same end
  }
}

/// The child was to stop, and it has; or it had ended before a plan or a call came to it.
void decision::is_down(child_index child, const exit_reason& reason, actions& out) {
  record& r = children_[child];
  const child_options& spec = policy(r);
  if (!ordinary_stop(spec.restart, brutal_ ? brutal_kill : spec.shutdown, reason))
    report(report_context::shutdown_error, child, reason, out);
  set(r, child_state::stopped);
  r.start = started_by::itself;
  const bool by_call = r.step == none;
  if (r.calls != none) {
    answer_all(r, true,
               {.what = action::kind::answer,
                .code = errc::failed,
                .child = child,
                .incarnation = r.incarnation,
                .reason = exit_reason{exit_reason::kind::shutdown,
                                      make_cause("it was stopped while it started")}},
               out);
    answer_all(r, false, {.what = action::kind::answer, .child = child}, out);
  }
  finish_step(r);
  if (spec_.strategy == strategy::simple_one_for_one ||
      (up() && spec.restart == restart::temporary))
    remove(child, reason, out);
  else if (up() && by_call) hold(child, out);
}

// ---- what it knows --------------------------------------------------------------------------

bool decision::busy() const noexcept {
  return (phase_ != phase::up && phase_ != phase::over) || (spec_.serial && moving_ > 0);
}

child_view decision::view(child_index child) const {
  const record& r = children_[child];
  const trouble* t = r.trouble == none ? nullptr : &troubles_[r.trouble];
  child_view v{r.state, r.incarnation, 0,      time{r.started_at == never ? 0 : r.started_at},
               nullptr, time{0},       time{0}};
  if (!t) return v;
  v.restarts = t->restarts;
  v.last_reason = &t->last;
  v.last_at = t->last_at;
  v.last_up = t->last_up;
  if (t->row && t->row->away) v.row = t->row.get();
  return v;
}

child_numbers decision::count() const noexcept {
  if (spec_.strategy == strategy::simple_one_for_one)
    return {1, size_ - missing_, supervisors_, size_ - supervisors_};
  return {size_, active_, supervisors_, size_ - supervisors_};
}

std::vector<restart_record> decision::history() const {
  std::vector<restart_record> sorted(history_.begin(), history_.end());
  std::rotate(sorted.begin(), sorted.begin() + static_cast<std::ptrdiff_t>(oldest_), sorted.end());
  for (restart_record& entry : sorted)
    if (entry.child != no_child) entry.id = id(entry.child);
  return sorted;
}

std::string decision::path(child_index child) const {
  return names_.path ? names_.path(names_.context, child) : std::to_string(child);
}

std::string decision::id(child_index child) const {
  std::string whole = path(child);
  return whole.erase(0, whole.rfind('/') + 1);
}

cause_ptr decision::as_cause(child_index child, const exit_reason& reason) const {
  std::string where = path(child);
  // The reason's own chain mostly begins at this child: its place is told once.
  if (reason.why() && reason.why()->where == where) where.clear();
  return make_cause(std::string{coppice::name(reason.what())}, std::move(where),
                    children_[child].incarnation, reason.why());
}

}  // namespace coppice
