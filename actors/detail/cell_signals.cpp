// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/cell_private.hpp>

#include <algorithm>
#include <string>
#include <utility>

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/actors/detail/label_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>

namespace coppice::detail {

// ---- system events ------------------------------------------------------------------------

void cell::on_control(control_node& c) {
  const cell_state s = state();
  const bool alive =
      s == cell_state::starting || s == cell_state::running || s == cell_state::stopping;
  if (type_->proxy && alive && c.what >= control::watch && c.what <= control::signal) {
    type_->proxy->control(object_, c);
    return;
  }
  switch (c.what) {
    case control::start:
      if (s != cell_state::down) break;
      index_.store(c.index, std::memory_order_relaxed);
      reports_in_order_ = c.incarnation != 0;
      make_incarnation(c.flag);
      break;
    case control::stop: on_stop(c); break;
    case control::kill:
      if (c.flag) ends_with_incarnation_.store(true, std::memory_order_relaxed);
      if (alive) {
        kills_children_ = true;
        kill_incarnation(std::move(c.reason));
      } else if (s == cell_state::down) {
        stop_marks_.store(0, std::memory_order_relaxed);
        report(report_kind::ended, std::move(c.reason));
      }
      break;
    case control::end:
      if (s == cell_state::ended) break;
      if (alive && is_owner()) {
        ends_with_incarnation_.store(true, std::memory_order_relaxed);
        kills_children_ = true;
        kill_incarnation(std::move(c.reason));
        break;
      }
      ends_with_incarnation_.store(false, std::memory_order_relaxed);
      if (alive) finish_incarnation(c.reason);
      end_address(c.reason);
      break;
    case control::hold:
      if (s != cell_state::down) break;
      lane_.refuse_stopped();
      drop_mailbox(dead_letter_reason::stopped);
      break;
    case control::park:
      // One-way messages wait for the end of a quarantine, during which the group refuses requests.
      if (s != cell_state::down || (extras_ && extras_->was_start_refused)) break;
      lane_.refuse_parked();
      drop_mailbox(dead_letter_reason::parked);
      break;
    case control::clear:
      if (s != cell_state::down) break;
      if (has_run_) drop_mailbox(dead_letter_reason::restarting);
      has_run_ = false;
      is_cleared_ = true;
      break;
    case control::give_back:
      if (s != cell_state::ended) give_back();
      break;
    case control::recall:
      if (alive && type_->proxy) type_->proxy->control(object_, c);
      break;
    case control::refuse_cycles:
      if (alive) refuse_cycles();
      break;
    case control::tail: add_tail(c); break;
    case control::escalate:
      if (alive && !closing_ && c.incarnation == incarnation()) crash(std::move(c.reason));
      break;
    case control::wake: on_wake(expiry_time(c)); break;
    case control::suspend: suspended_ = true; break;
    case control::resume: suspended_ = false; break;
    case control::watch:
      if (s == cell_state::ended || has_exited_before(c)) {
        auto* n = new notice_node<ended>(
            {path(), number(), incarnation() - (alive ? 1 : 0),
             exit_seen_by(*c.from, "the address had ended"), s == cell_state::ended},
            c.incarnation);
        if (c.from->push(n) != lane::outcome::put) destroy(n);
      }
      if (s != cell_state::ended) more().watchers.add(c.from.get(), c.incarnation);
      break;
    case control::unwatch:
      if (extras_) extras_->watchers.erase(c.from.get());
      break;
    case control::link:
      if (!alive || has_exited_before(c)) {
        signal_end(c.from.get(),
                   exit_seen_by(*c.from, "it was linked to an actor that does not run", path()),
                   true);
      } else if (c.from.get() != this) {
        auto& links = more().links;
        if (!links.contains(c.from.get())) links.add(c.from.get());
      }
      break;
    case control::unlink:
      if (extras_) extras_->links.erase(c.from.get());
      break;
    case control::signal:
      if (alive) on_signal(c);
      else stop_marks_.store(0, std::memory_order_relaxed);
      break;
    case control::call:
      if (auto& call = static_cast<posted_call&>(c); call.is_for_address) {
        if (s != cell_state::ended) call.run(call);
        if (alive && !awaits_children_ && stop_wanted_) stop_if_idle();
        break;
      }
      [[fallthrough]];
    case control::report:
      if (awaits_children_) {
        check_children();
      } else if (alive) {
        try {
          if (c.what == control::call) static_cast<posted_call&>(c).run_for(incarnation());
          else if (type_->child_report) type_->child_report(object_, c);
        } catch (...) {
          crash(reason_of(caught()));
        }
        if (stop_wanted_) stop_if_idle();
      }
      break;
  }
}

void cell::on_signal(control_node& c) {
  using kind = exit_reason::kind;
  const kind what = c.reason.what();
  if (c.flag) {
    if (!extras_ || !extras_->links.contains(c.from.get())) return;
    if (!traps_.load(std::memory_order_relaxed)) extras_->links.erase(c.from.get());
  }
  const bool untrappable = !c.flag && what == kind::kill;
  if (awaits_children_ && !untrappable)
    return;  // a linked child must not cut the others' stop short
  if (traps_.load(std::memory_order_relaxed) && !untrappable) {
    if (!lane_.empty()) append(lane_.take());
    append(new notice_node<exit_signal>(
        {c.from ? c.from->path() : std::string{}, c.from ? c.from->number() : 0, c.reason, c.flag},
        incarnation()));
    return;
  }
  if (untrappable) kill_incarnation(exit_reason{kind::killed, c.reason.why()});
  else if (what != kind::normal || (c.from.get() == this && !c.flag)) kill_incarnation(c.reason);
}

cell::relation_counts cell::relations() const noexcept {
  const bool traps = traps_.load(std::memory_order_relaxed);
  if (!extras_) return {0, 0, traps};
  return {extras_->links.size(), extras_->watchers.size(), traps};
}

// ---- timers, watches, links ---------------------------------------------------------------

timer_key cell::arm_timer(std::string_view name, std::int64_t ms, std::int64_t period, node* event,
                          node* (*copy)(const node*)) {
  leave_trace(static_cast<traced_node*>(event)->trace);  // a timer does not continue a trace
  const tick at = deadline_in(ms);
  const timer_key key =
      more().timers.arm(name, at, copy ? std::clamp<tick>(period, 1, longest_wait.count()) : 0,
                        event, copy, state() == cell_state::starting);
  update_has_timers();
  want_wake(at);
  return key;
}

node* cell::take_timer(timer_key key) {
  node* const event = more().timers.deliver(key);
  if (event && is_keyed_ && extras_->timers.is_periodic(key)) {
    extras_->ticks.fetch_add(1, std::memory_order_relaxed);
    set_group_mark(has_ticked, true);
  }
  update_has_timers();
  return event;
}

bool cell::cancel_timer(timer_key key) noexcept {
  const bool was_pending = extras_ && extras_->timers.cancel(key);
  update_has_timers();
  return was_pending;
}

bool cell::cancel_timer(std::string_view name) noexcept {
  const bool was_pending = extras_ && extras_->timers.cancel(name);
  update_has_timers();
  return was_pending;
}

void cell::update_has_timers() noexcept {
  has_timers_.store(extras_ && extras_->timers.size() > 0, std::memory_order_relaxed);
  if (state_watcher* const watcher = find_watcher();
      watcher && extras_ && extras_->timers.take_change())
    watcher->on_timers_changed();
  // A postponed timer may have been cancelled, and must not keep the actor from passivation.
  if (listening_ == listening::postponing && extras_ && extras_->postponed->uncounted() > 0)
    schedule_postponed_sweep(now() + 1);
}

void cell::watch(cell* other) {
  if (other && other != this) {
    auto& watching = more().watching;
    if (watching.contains(other)) return;
    if (watching.size() == max_relations)
      throw bad_result{
          error{errc::limit,
                "an actor watches at most 1000000 others; spread them over more actors", path()}};
    watching.add(other);
    if (tell_relation(*other, control::watch)) return;
  }
  auto* n = new notice_node<ended>(
      {other ? other->path() : std::string{}, other ? other->number() : 0,
       other ? other->incarnation() : 0,
       (other ? other : this)->exit_seen_by(*this, "the address had ended"), true},
      incarnation());
  if (push(n) != lane::outcome::put) destroy(n);
}

void cell::unwatch(cell* other) noexcept {
  if (!other || !extras_) return;
  if (extras_->watching.erase(other)) other->tell(control::unwatch, {}, this);
}

void cell::link(cell* other) {
  if (!other || other == this) return;
  auto& links = more().links;
  if (links.contains(other)) return;
  if (links.size() >= max_relations)
    throw bad_result{error{
        errc::limit, "an actor is linked to at most 1000000 others; spread them over more actors",
        path()}};
  links.add(other);
  if (tell_relation(*other, control::link)) return;
  auto* c = new control_node{control::signal};
  c->flag = true;
  c->from = cell_ptr{other};
  c->reason = other->exit_seen_by(*this, "the address had ended");
  if (!push_system(c)) destroy(c);
}

void cell::unlink(cell* other) noexcept {
  if (!other || !extras_) return;
  if (extras_->links.erase(other)) other->tell(control::unlink, {}, this);
}

void cell::exit(cell* other, const exit_reason& why) noexcept {
  if (other) signal_end(other, why, false);
}

/// Sends an exit signal. To an actor that traps exits it goes where its events go, so that it
/// arrives behind what this one has sent before.
void cell::signal_end(cell* to, const exit_reason& why, bool linked) noexcept {
  using kind = exit_reason::kind;
  const bool untrappable = !linked && why.what() == kind::kill;
  if (to->traps_.load(std::memory_order_relaxed) && !untrappable) {
    auto* n = new notice_node<exit_signal>({path(), number(), why, linked}, to->incarnation());
    if (to->push(n) != lane::outcome::put) destroy(n);
    return;
  }
  if (untrappable) to->raise_stop_token();
  auto* c = new control_node{control::signal};
  c->flag = linked;
  c->from = cell_ptr{this};
  c->reason = why;
  if (!to->push_system(c)) destroy(c);
}

}  // namespace coppice::detail

namespace coppice {

std::string crash_report::path() const { return cell_.path(); }
std::string crash_report::label() const { return detail::current_label(cell_); }
std::string_view crash_report::type() const noexcept { return cell_.type().name; }
std::uint32_t crash_report::incarnation() const noexcept { return cell_.incarnation(); }
std::string_view crash_report::event() const noexcept {
  return in_hand_ ? in_hand_->type_name : std::string_view{};
}
std::uint32_t crash_report::waiting() const noexcept { return cell_.depth(); }
std::uint64_t crash_report::handled() const noexcept { return cell_.handled(); }
std::size_t crash_report::links() const noexcept { return cell_.relations().links; }
std::size_t crash_report::watchers() const noexcept { return cell_.relations().watchers; }
bool crash_report::traps_exits() const noexcept { return cell_.relations().traps; }

}  // namespace coppice
