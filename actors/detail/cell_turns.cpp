// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/cell_private.hpp>

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/actors/detail/pending_replies.hpp>

#include <algorithm>
#include <string>
#include <utility>

namespace coppice::detail {

void own(frame& fresh, std::coroutine_handle<> coroutine, frame*& owner) noexcept {
  fresh.handle = coroutine;
  fresh.owner = &owner;
}

void run_nested(turn& t, frame& nested) noexcept {
  nested.in = &t;
  t.leaf = &nested;
  t.ready = &nested;
}

// ---- waiting ------------------------------------------------------------------------------

void waiting::forget() noexcept {
  if (!previous) return;
  *previous = next;
  if (next) next->previous = previous;
  previous = nullptr;
  here->waiting_count_.store(here->waits() - 1, std::memory_order_relaxed);
}

void move_wait(waiting& from, waiting& to) noexcept {
  from.here->note_continuation();
  to.here = from.here;
  to.until = from.until;
  to.seq = from.seq;
  to.is_then = true;
  to.for_delivery = from.for_delivery;
  to.next = from.next;
  to.previous = from.previous;
  *to.previous = &to;
  if (to.next) to.next->previous = &to.next;
  from.previous = nullptr;
}

void drop_answer(waiting& w) noexcept {
  if (w.answer) destroy(std::exchange(w.answer, nullptr));
}

// ---- answers ------------------------------------------------------------------------------

namespace {

[[gnu::noinline]] void answer_traced(request* x) noexcept {
  x->trace.end();
  answer(x);
}

}  // namespace

void answer(request* x) noexcept {
  if (x->trace) [[unlikely]]
    return answer_traced(x);
  if (answer_sink* sink = x->sink()) {
    sink->answered(x);
    return;
  }
  cell* asker = x->asker();
  if (x->has_large_reply && asker) [[unlikely]]
    asker->expect_large_reply();
  if (!asker || !asker->push_system(x)) destroy(x);
}

void cell::expect_large_reply() noexcept { report_backlog(); }

bool answer_sink::takes_back(request*, errc, const cause_ptr&) noexcept { return false; }
bool answer_sink::sends_again(const request&) const noexcept { return false; }
bool answer_sink::begin_recall(const request&, const cell&,
                               const std::shared_ptr<recalled_attempt>&) noexcept {
  return false;
}
const call_mark* answer_sink::mark() const noexcept { return nullptr; }

namespace {

/// In the asker's place. It deletes itself with the answer.
class marked final : public answer_sink {
 public:
  marked(request& x, const call_mark& which) noexcept
      : lane_(which.lane), key_(which.key), mark_(which), asker_(x.redirect(this)) {
    mark_.lane = lane_;
    mark_.key = key_;
  }
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  void answered(request* x) noexcept override {
    x->restore(asker_);
    delete this;
    answer(x);
  }
  const call_mark* mark() const noexcept override { return &mark_; }

 private:
  const std::string lane_, key_;
  call_mark mark_;
  const std::uintptr_t asker_;
};

}  // namespace

void put_mark(request& x, const call_mark& which) { new marked{x, which}; }

void request::note_error(const error& e) noexcept {
  if (error_access::of(e) == execution::refused) stage = request_stage::waiting;
  if (error_access::of(e) == execution::declined) stage = request_stage::declined;
  if (const cell* const running = this_worker.running) record_error_reply(*running, *this, e);
}

void answer_failed(request* x, errc code, cause_ptr because) noexcept {
  if (x->trace) x->trace->end_tailed_turn(name(code));  // a group may retry it elsewhere
  if (answer_sink* const sink = x->sink(); sink && sink->takes_back(x, code, because)) return;
  x->type->fail(x, code, std::move(because));
  answer(x);
}

// ---- turns --------------------------------------------------------------------------------

namespace {

void link_turn(turn& t, turn*& first) noexcept {
  t.next = std::exchange(first, &t);
  if (!t.next) return;
  t.next->previous = &t;
  t.open = t.next->open + 1;
}

void unlink_turn(turn& t, turn*& first) noexcept {
  const std::uint32_t open = first->open - 1;
  (&t == first ? first : t.previous->next) = t.next;
  if (t.next) t.next->previous = t.previous;
  if (first) first->open = open;
}

}  // namespace

turn& cell::add_turn(frame* root, turn_kind kind) {
  auto* t = new turn;
  t->here = this;
  t->root = t->leaf = t->ready = root;
  t->kind = kind;
  t->last_earlier_ask = seq_;
  link_turn(*t, turns_);
  root->in = t;
  return *t;
}

dispatch_result cell::begin_turn(frame* root, node* envelope, void (*at_end)(turn&)) {
  turn& t = add_turn(root, turn_kind::event);
  t.envelope = envelope;
  t.finish = at_end;
  t.is_late = stop_wanted_;
  if (message_scope::current) t.message = *message_scope::current;
  if (this_worker.mark) t.deadline = this_worker.mark->deadline_of(handled());
  in_hand_ = nullptr;
  resume_turn(t);
  return dispatch_result::kept;
}

void cell::begin_phase(frame* root, turn_kind kind) { resume_turn(add_turn(root, kind)); }

namespace {

trace_span* trace_of_turn(const turn& t) noexcept {
  trace_span* const span = t.envelope ? span_of(*t.envelope) : nullptr;
  return span && span->has_context() ? span : nullptr;
}

}  // namespace

void cell::resume_turn(turn& t) {
  if (current_span || trace_of_turn(t)) [[unlikely]]
    return resume_traced_turn(t);
  run_frames(t);
}

[[gnu::noinline]] void cell::resume_traced_turn(turn& t) {
  const trace_scope scope{trace_of_turn(t)};
  run_frames(t);
}

inline void cell::run_frames(turn& t) {
  turn_ = &t;
  if (slice_mark* const marks = this_worker.mark) {
    marks->event.store(t.envelope ? t.envelope->type->event : nullptr, std::memory_order_relaxed);
    marks->set_deadline(t.deadline, handled());
  }
  while (frame* f = std::exchange(t.ready, nullptr)) {
    f->handle.resume();
    if (!f->handle.done()) continue;
    if (f != t.root) {
      t.leaf = t.ready = f->parent;
      continue;
    }
    if (f->failure) {
      exit_reason why = blame_delivery(reason_of(f->failure), works_for_delivery());
      turn_ = nullptr;
      crash(std::move(why), t.envelope ? t.envelope->type->event : nullptr,
            has_attempt(t.envelope));
      return;
    }
    turn_ = nullptr;
    if (t.finish) t.finish(t);
    const turn_kind kind = t.kind;
    end_turn(t);
    if (state_watcher* const watcher = find_watcher()) [[unlikely]]
      watcher->on_turn_end();
    if (extras_ && !extras_->delayed_continuations.empty()) [[unlikely]]
      run_delayed_continuations();
    if (kind == turn_kind::started) start_completed();
    if (kind == turn_kind::stopping) finish_incarnation(more().stop_reason);
    else if (stop_wanted_) stop_if_idle();
    return;
  }
  turn_ = nullptr;
}

void cell::end_turn(turn& t) noexcept {
  unlink_turn(t, turns_);
  frame::destroy(t.root);
  if (t.reply_sets) pending_replies::on_turn_end(t);
  if (t.envelope) destroy(t.envelope);
  if (t.first_credit) [[unlikely]]
    pass_credits(t, t.next);
  delete &t;
}

/// The event under which a dropped `then` appears among the dead letters.
struct lost_continuation {};

/// Destroys all turns, innermost frames first; their envelopes are settled with the object.
void cell::leave_turns() noexcept {
  if (extras_) {
    extras_->waits.clear(waiting_);
    extras_->delayed_continuations.clear();
  }
  while (waiting_) {
    waiting* w = waiting_;
    w->forget();
    if (w->resume && extras_ && extras_->counts_lost_continuations)
      home().dead(dead_letter_reason::stopped, &event_type_of<lost_continuation>, this,
                  "the actor was stopped before its `then` could run; co_await the request, or "
                  "let a longer-lived actor finish the work");
    if (w->discard) w->discard(*w);
  }
  while (turns_) {
    turn* t = turns_;
    unlink_turn(*t, turns_);
    for (frame* f = t->leaf; f;) {
      frame* outer = f->parent;
      frame::destroy(f);
      f = outer;
    }
    if (t->reply_sets) pending_replies::on_turn_end(*t);
    if (t->first_credit) handle_later(t->first_credit);
    if (t->envelope) {
      t->envelope->next = more().envelopes;
      more().envelopes = t->envelope;
    }
    delete t;
  }
  turn_ = nullptr;
}

turn* cell::turn_of(const node* envelope) const noexcept {
  turn* t = turns_;
  while (t && t->envelope != envelope) t = t->next;
  return t;
}

node* cell::take_waiting_event() noexcept {
  for (turn* t = turns_; t; t = t->next)
    if (t->kind == turn_kind::event && t->envelope) return std::exchange(t->envelope, nullptr);
  return nullptr;
}

// ---- waiting and asking -------------------------------------------------------------------

void cell::expect(waiting& w, tick until) {
  w.here = this;
  w.until = until;
  const std::uint32_t count = waits() + 1;
  waiting_count_.store(count, std::memory_order_relaxed);
  if (count <= wait_shelves::few) enlist(w, waiting_);
  else more().waits.add(w, count);
  if (until) want_wake(until);
}

namespace {

int length_of(const chain_link* chain) noexcept {
  int length = 0;
  for (; chain; chain = chain->next) ++length;
  return length;
}

}  // namespace

chain_link* chain_behind(const request& r) {
  if (length_of(r.chain) >= max_call_chain) return nullptr;
  auto* link = new chain_link;
  link->who = cell_ptr{r.asker()};
  link->next = r.chain;
  link->until = r.until;
  link->seq = r.seq;
  if (link->next) link->next->references.fetch_add(1, std::memory_order_relaxed);
  return link;
}

bool inherit_chain(request& x, const request& r) {
  if (r.asker()) {
    x.chain = chain_behind(r);
    return x.chain != nullptr;
  }
  if (x.asker() && length_of(r.chain) > max_call_chain) return false;
  x.chain = r.chain;  // from a group or another node, which has put the caller into the chain
  if (x.chain) x.chain->references.fetch_add(1, std::memory_order_relaxed);
  return true;
}

error chain_too_long(const cell& where) {
  return error_access::declined(
      error{errc::limit,
            cause_of_kind(
                static_cast<std::uint8_t>(lasting_limit::service),
                "the chain of asks is too long: more than " + std::to_string(max_call_chain) +
                    " callers are waiting for one reply; let one actor ask the others in a loop, "
                    "or pass the request on with `delegate` if the actor is not durable",
                where.path(), 0,
                cause_of_kind(cause_kind::long_chain, "a request can list no more callers"))});
}

namespace {

[[gnu::noinline]] void refuse_long_chain(request* x, const cell& where) {
  const error why = chain_too_long(where);
  answer_failed(x, why.code(), why.why());
}

}  // namespace

bool try_add_asker_to_chain(request& x) {
  if (!x.held || !x.asker()) return true;
  chain_link* const chain = chain_behind(x);
  if (chain) chain_link::release(std::exchange(x.chain, chain));
  return chain != nullptr;
}

bool add_asker_to_chain(request* x, const cell& forwarder) {
  if (try_add_asker_to_chain(*x)) return true;
  refuse_long_chain(x, forwarder);
  return false;
}

request* cell::prepare_ask(cell* to, request* x, waiting& w, std::int64_t ms, bool* may_be_cycle) {
  const tick until = deadline_in(ms);
  if (++seq_ == 0) ++seq_;
  w.seq = x->seq = seq_;
  x->until = until;
  x->from(this);
  x->for_delivery = w.for_delivery = works_for_delivery();
  const bool room_left = waits() < home().pending_asks;
  expect(w, until);
  if (!to) {
    answer_failed(x, errc::gone, make_cause("the ref is empty"));
    return nullptr;
  }
  if (!room_left) [[unlikely]] {
    answer_failed(x, errc::limit,
                  make_cause("the actor waits for " + std::to_string(home().pending_asks) +
                                 " replies already, the limit set by system_options::pending_asks "
                                 "(actors.pending_asks in the cluster file)",
                             path()));
    return nullptr;
  }
  if (turn_ || state() == cell_state::starting) [[unlikely]] {
    if (x->type->event) {
      if (cause_ptr cycle = cycle_with(*to, *x->type->event, may_be_cycle)) {
        answer_failed(x, errc::cycle, std::move(cycle));
        return nullptr;
      }
    }
    if (!x->type->event && turn_ && to == this) {
      answer_failed(x, errc::cycle, make_cause("it waits for room in its own mailbox", path()));
      return nullptr;
    }
    x->held = turn_ != nullptr;
    if (const request* const r = request_of(turn_)) {
      if (r->held && r->until > now() && !inherit_chain(*x, *r)) {
        refuse_long_chain(x, *this);
        return nullptr;
      }
    }
  }
  return x;
}

void cell::ask(cell* to, request* x, waiting& w, std::int64_t ms) {
  bool may_be_cycle = false;
  request* const ready = prepare_ask(to, x, w, ms, &may_be_cycle);
  if (!ready) return;
  to->ask(ready);
  if (may_be_cycle) [[unlikely]]
    to->tell(control::refuse_cycles);
}

void cell::await_room(cell* to, waiting& w, std::int64_t ms) {
  if (to && this_worker.yields_to == to) this_worker.paced_receiver = to->number();
  ask(to, new credit_node, w, ms);
}

void cell::on_reply(request* r) {
  waiting* const w = find_wait(r->seq);
  if (!w) {  // too late, or nobody waits any more: the asker knows already
    destroy(r);
    return;
  }
  if (r->status == errc::crashed) [[unlikely]]
    record_crashed_request(*this, *w, turns_);
  w->answer = r;
  complete(*w);
}

void cell::complete(waiting& w) {
  if (extras_ && extras_->attachments && !extras_->attachments->may_resume()) [[unlikely]] {
    w.until = 0;
    return drop_answer(w);
  }
  if (w.is_then && turns_ && waits_for_turn(w)) [[unlikely]] {
    w.until = 0;
    return more().delayed_continuations.push_back(w.seq);
  }
  if (extras_ && extras_->owned) extras_->owned->spawning_message = ownership::no_message;
  w.forget();
  w.complete = true;
  if (w.waiter) {
    turn& t = *w.waiter->in;
    // Its event was taken to be handled again, and the kill is queued behind this reply.
    if (t.kind == turn_kind::event && !t.envelope) return;
    t.ready = w.waiter;
    resume_turn(t);
  } else if (w.resume) {
    run_continuation(w);
  }
}

/// A handler that is not interleaved expects no change of its actor while it is suspended, except
/// by its own continuations. A durable actor's persister has the rule for its state.
bool cell::waits_for_turn(const waiting& continuation) const noexcept {
  if (!is_of_application_ || is_durable()) return false;
  const turn* oldest = turns_;
  while (oldest->next) oldest = oldest->next;
  return oldest->kind == turn_kind::event && oldest->envelope &&
         !(type_->is_interleaved && type_->is_interleaved(oldest->envelope->type->event)) &&
         static_cast<std::int32_t>(continuation.seq - oldest->last_earlier_ask) <= 0;
}

[[gnu::noinline]] void cell::run_delayed_continuations() {
  extras_->runs_delayed_continuations = true;
  for (const std::uint32_t seq : std::exchange(extras_->delayed_continuations, {})) {
    waiting* const w = closing_ ? nullptr : find_wait(seq);
    if (!w) continue;
    if (this_worker.mark) this_worker.mark->next_signal();
    complete(*w);
  }
  extras_->runs_delayed_continuations = false;
}

[[gnu::noinline]] void cell::run_continuation(waiting& w) {
  const trace_scope scope{w.span};
  const bool for_delivery = w.for_delivery;
  last_work_for_delivery = {for_delivery ? home_ : nullptr, number(), handled()};
  try {
    w.resume(w);
  } catch (...) {
    crash(blame_delivery(reason_of(caught()), for_delivery));
  }
  if (stop_wanted_) stop_if_idle();
}

void cell::want_wake(tick at) {
  if (wake_at_ && wake_at_ <= at) return;
  if (state() == cell_state::ended) return;
  // The present entry stays, so that a repeated short timer does not have to enter a long deadline
  // again each time.
  if (wake_at_ && extras_) {
    extras_->later_wake_at = wake_at_;
    extras_->is_second_wake_next = !extras_->is_second_wake_next;
  }
  wake_at_ = at;
  wake_handle& next = extras_ && extras_->is_second_wake_next ? extras_->second_wake : wake_;
  home().clock.arm(next, this_worker.shard, at, this);
}

/// The address has ended, and the clock must not keep it allocated.
void cell::cancel_wakes() noexcept {
  home().clock.cancel(wake_);
  if (!extras_) return;
  home().clock.cancel(extras_->second_wake);
  if (!extras_->shedding) return;
  const std::lock_guard lock{extras_->shedding->mutex};
  home().clock.cancel(extras_->shedding->wake);
}

/// Waits expire only up to `expired_by`; see `expiry_time`. If many expire, or a continuation
/// yields, a further wake in `passes.rest` completes the others.
void cell::on_wake(tick expired_by) {
  const tick at = now();
  while (wake_at_ && wake_at_ <= at) {
    wake_at_ = extras_ ? std::exchange(extras_->later_wake_at, 0) : 0;
    if (wake_at_) extras_->is_second_wake_next = !extras_->is_second_wake_next;
  }
  if (is_shedding() && state() != cell_state::ended) shed_overdue();
  if (is_owned_) parent_->find_ownership()->on_wake(at);
  if (state() == cell_state::down || state() == cell_state::ended) return;
  if (extras_) {
    extras& e = *extras_;
    if (e.owned) e.owned->on_wake(at);
    if (e.stop_until && e.stop_until <= at && (closing_ || stop_wanted_)) {
      e.stop_until = 0;
      kills_children_ = true;
      kill_incarnation(e.stop_reason.clean()
                           ? exit_reason{exit_reason::kind::killed,
                                         make_cause("it did not stop within its deadline", path(),
                                                    incarnation())}
                           : e.stop_reason);
      return next_wake();  // a supervisor goes on until its children have ended
    }
    if (e.held && e.held->recheck_at && e.held->recheck_at <= at) recheck_held();
    if (e.postponed && e.postponed->sweep_at && e.postponed->sweep_at <= at) sweep_postponed();
    if (e.is_wait_timed && e.blocked->check_at <= at) warn_of_blocked_message();
    fire_timers(at);
    e.waits.take_due(expired_by, waiting_);
  }
  for (int expired = 0;; ++expired) {
    waiting* w = waiting_;  // each continuation may have changed the list
    while (w && (!w->until || w->until > expired_by)) w = w->next;
    if (!w) break;
    if ((this_worker.yields_to || expired == min_system_messages) && object_) [[unlikely]] {
      more().passes.rest = timed_wake::make(expired_by, expired);
      return;
    }
    complete(*w);
  }
  if (extras_ && extras_->asks_until && extras_->asks_until <= expired_by) {
    if (has_group_mark(has_to_go)) fail_pending_requests();
    extras_->asks_until = 0;
    stop_if_idle();
  }
  next_wake();
}

/// Enters the earliest deadline that is left.
void cell::next_wake() {
  tick first = 0;
  const auto consider = [&first](tick at) { first = first ? std::min(first, at) : at; };
  for (const waiting* w = waiting_; w; w = w->next)
    if (w->until) consider(w->until);
  if (extras_) {
    if (const auto t = extras_->timers.next()) consider(*t);
    if (extras_->stop_until) consider(extras_->stop_until);
    if (extras_->asks_until) consider(extras_->asks_until);
    if (extras_->held && extras_->held->recheck_at) consider(extras_->held->recheck_at);
    if (extras_->postponed && extras_->postponed->sweep_at) consider(extras_->postponed->sweep_at);
    if (extras_->is_wait_timed) consider(extras_->blocked->check_at);
    if (const tick due = extras_->waits.next()) consider(due);
  }
  if (first) want_wake(first);
}

}  // namespace coppice::detail
