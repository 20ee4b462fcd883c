// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/cell_private.hpp>

#include <algorithm>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <utility>

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/construction.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/gap_listener.hpp>
#include <coppice/actors/detail/lazy_envelope_private.hpp>
#include <coppice/actors/detail/runtime_copies_private.hpp>

namespace coppice::detail {

namespace {

thread_local constinit cell* under_construction = nullptr;

}  // namespace

construction::construction(cell& of) noexcept { under_construction = &of; }
construction::~construction() { under_construction = nullptr; }

// ---- an incarnation's life ----------------------------------------------------------------

void cell::make_incarnation(bool fresh_mailbox) {
  if (fresh_mailbox && !is_cleared_) drop_mailbox(dead_letter_reason::restarting);
  if (!reject_while_restarting_ || incarnation() == 0) lane_.accept();
  else  // until the start is complete
    lane_.refuse_restarting();
  stop_wanted_ = false;
  suspended_ = false;
  is_frozen_ = false;
  ignores_ = false;
  listening_ = listening::to_all;
  closing_ = false;
  kills_children_ = false;
  traps_.store(false, std::memory_order_relaxed);
  incarnation_.store(incarnation() + 1, std::memory_order_relaxed);
  state_.store(cell_state::starting, std::memory_order_relaxed);
  if (is_of_application_) home().totals.add_actors(this_worker.shard, 1);
  if (extras_) extras_->was_start_refused = false;
  if (home().is_screening && is_start_refused()) return;
  try {
    {
      const construction here{*this};
      // The factory lies right behind the cell and the object behind the factory; see cell_layout.
      if (factory_->construct_once && ends_with_incarnation() && !keeps_arguments_)
        factory_->construct_once(const_cast<void*>(factory()), object_place());
      else factory_->construct(factory(), object_place());
    }
    object_ = object_place();
    if (type_->started && !type_->process) report_construction();
    if (type_->started) type_->started(object_, *this);
  } catch (...) {
    const exit_reason why = reason_of(caught());
    finish_incarnation(exit_reason{exit_reason::kind::start_failed, why.why()});
    return;
  }
  if (state() == cell_state::starting && !turns_) start_completed();
}

void cell::report_construction() noexcept {
  if (parent_ && (parent_->marks_.load(std::memory_order_relaxed) & hears_of_constructions))
    report(report_kind::constructed, {});
}

void cell::start_completed() {
  if (ignores_) {
    finish_incarnation(exit_reason::normal());
    return;
  }
  if (stop_wanted_ && !more().stop_reason.clean()) {
    const exit_reason& why = more().stop_reason;
    finish_incarnation(exit_reason{
        exit_reason::kind::start_failed,
        make_cause("it stopped itself while it started: " + std::string{name(why.what())}, path(),
                   incarnation(), why.why())});
    return;
  }
  state_.store(cell_state::running, std::memory_order_relaxed);
  has_run_ = true;
  is_cleared_ = false;
  if (reject_while_restarting_) lane_.accept();
  if (is_tailed()) diagnostics().tails.on_started(*this);
  report(report_kind::started, {});
  if (stop_wanted_) stop_if_idle();
}

std::unique_ptr<attachment>& cell::attachments() { return more().attachments; }

void cell::request_stop(exit_reason why) noexcept {
  if (stop_wanted_ || closing_) return;
  mark_stop(std::move(why), deadline_in(shutdown_ms_));
}

void cell::stop_after_asks(exit_reason why, tick asks_until, tick until) noexcept {
  if (stop_wanted_ || closing_) return;
  mark_stop(std::move(why), until);
  extras_->counts_lost_continuations = true;
  if (waits() == 0 || asks_until <= now()) return;
  want_wake(extras_->asks_until = asks_until);
  raise_stop_token();
}

void cell::mark_stop(exit_reason why, tick until) noexcept {
  if (closing_) return;
  const bool first = !stop_wanted_;
  stop_wanted_ = true;
  extras& e = more();
  if (first) e.stop_reason = std::move(why);
  e.partitioned = false;  // see `next_while_ending`
  mark_leaving();
  if (until && (!e.stop_until || until < e.stop_until)) e.stop_until = until;
}

void cell::stop_if_idle() noexcept {
  if (state() == cell_state::running && stop_wanted_ && !turns_ && !closing_ && !in_hand_ &&
      !more().runs_delayed_continuations && (waits() == 0 || !more().asks_until))
    run_stopping();
}

void cell::run_stopping() noexcept {
  begin_closing();
  state_.store(cell_state::stopping, std::memory_order_relaxed);
  if (!type_->stopping) {
    finish_incarnation(more().stop_reason);
    return;
  }
  const exit_reason why = more().stop_reason;
  try {
    // A coroutine keeps the reference: what it refers to stays until the incarnation is over.
    type_->stopping(object_, *this, more().stop_reason);
  } catch (...) {
    crash(reason_of(caught()));
    return;
  }
  if (!turns_ && state() == cell_state::stopping) finish_incarnation(why);
}

/// The deliveries in the other turns are only interrupted. `settle` recognises them by the flag
/// that they lose here.
exit_reason cell::blame_delivery(exit_reason why, bool is_for_delivery) noexcept {
  if (!is_for_delivery) return why;
  delivery_crash::mark(why);
  for (const turn* t = turns_; t; t = t->next)
    if (t != turn_ && has_attempt(t->envelope))
      static_cast<request*>(t->envelope)->for_delivery = false;
  return why;
}

void cell::crash(exit_reason why, const event_type* in_hand, bool is_in_delivery) noexcept {
  // An escalation is recorded by the actor's own supervisor.
  if (state() != cell_state::starting && !type_->is_isolated &&
      why.what() != exit_reason::kind::exhausted)
    record_crash(*this, in_hand, why, is_in_delivery);
  leave_turns();
  if (state() == cell_state::starting) {
    finish_incarnation(exit_reason{exit_reason::kind::start_failed, why.why()});
    return;
  }
  if (closing_) {  // `stopping` threw: the first reason stands unless it was a clean one
    const exit_reason first = more().stop_reason;
    finish_incarnation(first.clean() ? why : first);
    return;
  }
  if (!type_->stopping) {
    finish_incarnation(std::move(why));
    return;
  }
  extras& e = more();
  e.stop_reason = std::move(why);
  e.stop_until = deadline_in(shutdown_ms_);
  if (in_hand_) {
    in_hand_->next = e.envelopes;
    e.envelopes = std::exchange(in_hand_, nullptr);
  }
  run_stopping();
}

/// Ends the incarnation without `stopping`; but a supervisor takes its children along first.
void cell::kill_incarnation(exit_reason why) noexcept {
  if (awaits_children_) {
    if (extras_->stop_reason.clean()) extras_->stop_reason = std::move(why);
    kills_children_ = true;
    check_children();
  } else if (!type_->killed || !object_) {
    finish_incarnation(std::move(why));
  } else if (closing_) {
    more().stop_reason = std::move(why);
    type_->killed(object_);
  } else {
    leave_turns();
    more().stop_reason = std::move(why);
    more().stop_until = 0;
    run_stopping();
  }
}

/// The incarnation is over: asks, frames, timers, children, object, envelopes; then others are
/// told.
void cell::finish_incarnation(exit_reason why) noexcept {
  if (awaits_children_) return;
  const bool was_starting = state() == cell_state::starting;
  begin_closing();
  leave_turns();
  if (extras_) extras_->passes.overdue = 0;
  if (stop_marks_.exchange(0, std::memory_order_relaxed) & token_taken) {
    std::stop_source source{std::nostopstate};
    {
      std::lock_guard lock{home().stop_guard};
      auto found = home().stop_sources.extract(this);
      if (!found.empty()) source = found.mapped();
    }
    source.request_stop();
  }
  if (state_watcher* const watcher = find_watcher()) {
    using enum exit_reason::kind;
    const bool is_late = why.what() == killed && (stop_wanted_ || has_group_mark(hands_back)) &&
                         (!extras_ || extras_->stop_reason.clean());
    watcher->on_finish(!why.clean() && why.what() != renewed && !was_starting && !is_late);
  }
  if (extras_ && extras_->timers.was_used()) {
    if (is_durable() && has_group_mark(hands_back))
      kept_leftover().timers = extras_->timers.take_those_of_handlers();
    std::destroy_at(&extras_->timers), std::construct_at(&extras_->timers);
    extras_->held_ticks.clear();
  }
  has_timers_.store(false, std::memory_order_relaxed);
  set_group_mark(in_use, false);
  if (listening_ == listening::postponing) return_postponed();
  if (extras_ && extras_->held) return_held();
  if (is_owner() && await_children(why, was_starting)) return;
  destroy_incarnation(std::move(why), was_starting);
}

void cell::destroy_incarnation(exit_reason why, bool was_starting) noexcept {
  if (object_) type_->destroy(std::exchange(object_, nullptr));
  if (extras_ && extras_->attachments) {
    extras_->attachments->report_exit(why);
    extras_->attachments.reset();
  }
  if (in_hand_) settle(std::exchange(in_hand_, nullptr), why);
  if (is_of_application_) home().totals.add_actors(this_worker.shard, -1);
  state_.store(cell_state::down, std::memory_order_relaxed);
  if (reject_while_restarting_) lane_.refuse_restarting();
  if (is_owned_) remember_exit(why);
  if (extras_) {
    extras& e = *extras_;
    for (node* x = std::exchange(e.envelopes, nullptr); x;) settle(std::exchange(x, x->next), why);
    if (is_tailed()) e.diagnostics->tails.on_exited(*this, why);
    e.stop_until = e.asks_until = e.stop_due = 0;
    e.stop_credit = 0;
    e.counts_lost_continuations = false;
    e.partitioned = false;
    e.is_wait_timed = false;
    for (const auto& other : e.watching) other.who->tell(control::unwatch, {}, this);
    e.watching.clear();
    e.stop_reason = {};
    if (e.shedding) note_down();
  }
  if (is_forced()) warn_of_losses(why);
  // The parent first: an actor that hears of the end and asks it finds the place free.
  const auto kind = !was_starting                                   ? report_kind::ended
                    : why.what() == exit_reason::kind::start_failed ? report_kind::start_failed
                    : ignores_ && why.what() == exit_reason::kind::normal ? report_kind::ignored
                                                                          : report_kind::ended;
  if (!extras_ && !ends_with_incarnation() && !is_owned_) {
    report(kind, std::move(why));
    return;
  }
  report(kind, why);
  if (extras_) {
    for (const auto& other : extras_->links) signal_end(other.who.get(), why, true);
    extras_->links.clear();
    // An incarnation that ends with its address says so at the end, in one notice.
    if (!ends_with_incarnation()) tell_watchers(why, false);
  }
  if (!ends_with_incarnation()) return;
  if (!parent_ && !why.clean() && home().watch) home().watch->on_orphan(path(), why.text());
  end_address(why);
}

bool cell::runs_delivery() const noexcept {
  for (const turn* t = turns_; t; t = t->next)
    if (has_attempt(t->envelope)) return true;
  return false;
}

/// What becomes of an event that was in hand when its incarnation ended.
void cell::settle(node* x, const exit_reason& why) noexcept {
  if (is_tracked() && x->type->counted()) tracker_of(*this).note_loss();
  if (has_caller(*x)) {
    auto* const asked = static_cast<request*>(x);
    // A delivery that an orderly stop interrupts has not failed, and uses no attempt.
    const bool interrupted =
        stop_wanted_ && why.what() == exit_reason::kind::killed && attempt_of(*asked);
    const bool is_innocent = delivery_crash::is(why) && attempt_of(*asked) && !asked->for_delivery;
    answer_failed(
        asked, interrupted ? errc::later : errc::crashed,
        cause_of_kind(is_innocent ? cause_kind::other_delivery_crashed : cause_kind::none,
                      "the actor ended while handling the event: " + std::string{name(why.what())},
                      path(), incarnation(), why.why()));
    return;
  }
  if (is_tailed()) diagnostics().tails.end_notice(x, name(errc::crashed));
  if (trace_span* const span = span_of(*x)) fail_span(*span, errc::crashed, why.why());
  if (x->type->counted()) home().dead(dead_letter_reason::crashed, *x, this);
  report_gap(*this, *x);
  destroy(x);
}

void cell::drop(node* x, dead_letter_reason why, std::string_view advice) noexcept {
  if (is_tracked() && x->type->counted()) tracker_of(*this).note_loss();
  switch (x->type->kind) {
    case node_kind::request:
    case node_kind::credit:
      answer_failed(
          static_cast<request*>(x), as_error(why),
          cause_of_kind(why == dead_letter_reason::evicted ? cause_kind::evicted : cause_kind::none,
                        "dropped from the mailbox", path()));
      return;
    case node_kind::event: home().dead(why, *x, this, advice); break;
    default: break;
  }
  report_gap(*this, *x);
  destroy(x);
}

/// Puts all that waits into the list of what is held.
void cell::gather() noexcept {
  if (!lane_.empty()) append(lane_.take());
  if (extras_) {
    append(extras_->interleaved.first);
    extras_->interleaved = {};
  }
}

void cell::give_back() noexcept {
  // A request for a key waits for an actor that restarts, but not for a silent node.
  const errc why = type().proxy ? errc::unreachable : errc::restarting;
  remove_waiting_requests(
      [why](request* r) { return r->sink() && r->sink()->takes_back(r, why, nullptr); });
}

void cell::discard_messages(const node_type& record) noexcept {
  // Other envelopes of the same event have another function. Lazy ones all have the same.
  const auto matches = [&record](const node& x) {
    return is_lazy(x) ? x.type == &record : x.type->destroy == record.destroy;
  };
  const auto discard = [&matches](node* x) {
    if (!matches(*x)) return false;
    destroy(x);
    return true;
  };
  remove_postponed(discard);
  remove_messages([&discard](node* x, const arrival_node*, std::uint32_t) { return discard(x); });
}

node* cell::take_messages(bool (*wanted)(const node& x)) noexcept {
  node_queue taken;
  const auto take = [&taken, wanted](node* x) {
    if (!x->type->counted() || !wanted(*x)) return false;
    x->next = nullptr;
    taken.append(x);
    return true;
  };
  remove_postponed(take);
  remove_messages([&take](node* x, const arrival_node*, std::uint32_t) { return take(x); });
  return taken.first;
}

void cell::handle_later(node* x) noexcept {
  if (!lane_.empty()) append(lane_.take());
  append(x);
}

void cell::handle_again(node* first) noexcept {
  if (!first) return;
  node* last = first;
  for (node* x = first; x; last = x, x = x->next) {
    if (trace_span* const span = span_of(*x)) span->end_tailed_turn("retried");
    if (x->type->counted()) enters_mailbox(*x);
    if (x->type->kind != node_kind::request) continue;
    auto& r = *static_cast<request*>(x);
    r.stage = request_stage::replayed;
    if (attempt* const a = attempt_of(r)) a->enter(attempt::phase::waiting);
  }
  if (first == last && extras_ && extras_->interleaved.first &&
      type_->is_interleaved(first->type->event)) {
    first->next = std::exchange(extras_->interleaved.first, first);
    return;
  }
  last->next = held_first_;
  if (!held_first_) held_last_ = last;
  held_first_ = first;
  if (extras_) extras_->partitioned = false;
}

void cell::drop_mailbox(dead_letter_reason why) noexcept {
  if (factory_->return_events && why != dead_letter_reason::restarting)
    factory_->return_events(factory(), *this, why == dead_letter_reason::gone);
  gather();
  while (held_first_) {
    node* x = std::exchange(held_first_, held_first_->next);
    if (x->type->counted()) leaves_mailbox(*x);
    drop(x, why);
  }
  held_last_ = nullptr;
  settle_reserve();
}

void cell::end_address(const exit_reason& why) noexcept {
  if (state() == cell_state::ended) return;
  lane_.close();
  if (parent_ && parent_->type().routes_keys &&
      (group_marks_.fetch_or(has_ended, std::memory_order_acq_rel) & hands_back))
    return_leftover(why);
  drop_mailbox(dead_letter_reason::gone);
  state_.store(cell_state::ended, std::memory_order_relaxed);
  cancel_wakes();
  if (caf_marks_.fetch_or(caf_ended, std::memory_order_acq_rel) & caf_shown) cleanup_foreign(why);
  if (is_tailed()) diagnostics().tails.on_ended();
  tell_watchers(why, true);
  if (!parent_) home().root_ended(this);
  // What is in the system list or comes until it is closed sees an address that has ended.
  for (node* x = system_list_.take_and_end(); x;) {
    node* next = x->next;
    if (x->type->kind == node_kind::control) {
      auto& c = *static_cast<control_node*>(x);
      if (c.what == control::watch || c.what == control::link) on_control(c);
    } else if (x->type->kind == node_kind::credit) {
      answer_failed(static_cast<request*>(x), errc::gone,
                    make_cause("the address has ended", path()));
      x = next;
      continue;
    }
    destroy(x);
    x = next;
  }
}

void cell::tell_watchers(const exit_reason& why, bool gone) noexcept {
  if (!extras_) return;
  for (const auto& w : extras_->watchers) {
    auto* n = new notice_node<ended>({path(), number(), incarnation(), why, gone}, w.incarnation);
    if (w.who->push(n) != lane::outcome::put) destroy(n);
  }
  if (gone) extras_->watchers.clear();
}

void cell::report(report_kind kind, exit_reason why) noexcept {
  if (!parent_) return;
  if (is_owned_) {
    if (parent_->find_ownership()->on_report(*this, kind, std::move(why)))
      ends_with_incarnation_.store(true, std::memory_order_relaxed);
    return;
  }
  auto* c = new control_node{control::report};
  c->report = kind;
  c->index = index();
  c->incarnation = incarnation();
  c->from = cell_ptr{this};
  c->reason = std::move(why);
  if (!parent_->push_system(c)) destroy(c);
  if (!reports_in_order_ || kind != report_kind::ended) return;
  auto* n = new notice_node<child_ended>({index(), incarnation()}, parent_->incarnation());
  if (parent_->push(n) != lane::outcome::put) destroy(n);
}

void cell::go_on_later() noexcept {
  tell(control::report);  // of no child: the kind is `go_on`
  yields_ = true;
}

}  // namespace coppice::detail

namespace coppice {

actor_base::actor_base() : cell_(detail::under_construction) {
  if (!cell_) detail::require_own_system();
  if (!cell_)
    throw std::logic_error{
        "an actor must be created by its supervisor or by spawn, not constructed directly"};
}

result<void> actor_base::offer_refused(detail::cell& to, detail::node* event,
                                       detail::lane::outcome why) {
  return detail::refuse_offer(to, event, why);
}

void actor_base::nobody(const event_type& event) noexcept {
  cell_->home().dead(dead_letter_reason::gone, &event, nullptr);
}

}  // namespace coppice
