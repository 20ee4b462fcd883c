// SPDX-License-Identifier: BSD-3-Clause
// What a group needs of its actor to move or passivate it: its requests in slots, its held ticks, a
// decision on its own thread that it is idle, and what it has not begun.
#include <coppice/actors/detail/cell_private.hpp>

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/detail/lazy_envelope_private.hpp>
#include <coppice/actors/detail/payload_hash.hpp>
#include <coppice/actors/log.hpp>

#include <algorithm>
#include <array>
#include <utility>
#include <vector>

namespace coppice::detail {

namespace {

/// How often an actor whose ticks are held checks that they still are.
constexpr tick held_tick_poll_ms = 10;

/// Takes the asker's place while a request is in a slot, and deletes itself when that leaves.
class slot_record final : public answer_sink, public pool_allocated {
 public:
  slot_record(request& x, std::shared_ptr<work_tracker> in, cell& of)
      : tracker_(std::move(in)),
        slot_(tracker_->open_slot(handler_deadline(x), !of.is_tracked())),
        holder_(&of),
        inner_(x.sink()),
        asker_(x.redirect(this)) {}
  slot_record(const slot_record&) = delete;
  slot_record& operator=(const slot_record&) = delete;
  ~slot_record() { tracker_->close_slot(slot_); }

  void answered(request* x) noexcept override {
    x->restore(asker_);
    delete this;
    answer(x);
  }
  bool takes_back(request* x, errc code, const cause_ptr& because) noexcept override {
    const bool is_cut_off =
        code == errc::unanswered && this_worker.running == holder_.get() && holder_->is_closing();
    const request_stage stage = x->stage;
    if (is_cut_off && holder_->is_forced() && x->type->event->idempotent) {
      x->stage = request_stage::waiting;
      code = errc::moved;
    }
    x->restore(asker_);
    if (inner_ && inner_->takes_back(x, code, because)) {
      delete this;
      return true;
    }
    if (is_cut_off) tracker_->note_loss();
    x->stage = stage;
    x->redirect(this);
    return false;
  }
  bool sends_again(const request& lost) const noexcept override {
    return inner_ && inner_->sends_again(lost);
  }
  const call_mark* mark() const noexcept override { return inner_ ? inner_->mark() : nullptr; }

 private:
  const std::shared_ptr<work_tracker> tracker_;
  const work_tracker::slot slot_;
  const cell_ptr holder_;
  answer_sink* const inner_;
  const std::uintptr_t asker_;
};

}  // namespace

const node_type leftover::type_record{&discard, nullptr, node_kind::control};

leftover::~leftover() {
  while (messages) drop_unhandled(std::exchange(messages, messages->next), *from);
  for (const moving_timer& each : timers)
    if (each.event) destroy(each.event);
}

/// A channel's events are shared with its other members, and end with the membership.
bool can_travel(const node& x) noexcept {
  return x.type->event->wire && !is_lazy(x) && !x.type->copy;
}

void drop_unhandled(node* x, const cell& where) noexcept {
  if (x->type->kind == node_kind::request)
    return answer_failed(static_cast<request*>(x), errc::stopped,
                         make_cause("the actor has ended, and no other took over", where.path()));
  where.home().dead(dead_letter_reason::stopped, *x, &where);
  destroy(x);
}

// ---- any thread ---------------------------------------------------------------------------------

void cell::set_group_mark(std::uint8_t mark, bool on) noexcept {
  if (has_group_mark(mark) == on) return;
  if (on) group_marks_.fetch_or(mark, std::memory_order_acq_rel);
  else group_marks_.fetch_and(static_cast<std::uint8_t>(~mark), std::memory_order_acq_rel);
}

bool cell::hand_back() noexcept {
  return !(group_marks_.fetch_or(hands_back, std::memory_order_acq_rel) & has_ended);
}

void cell::force() noexcept {
  if (work_tracker* const tracker = find_tracker()) tracker->take_losses();
  set_group_mark(has_to_go, true);
}

std::uint64_t cell::uses() const noexcept {
  const std::uint64_t ticks = has_group_mark(has_ticked) ? extras_->ticks.load() : 0;
  return handled() - ticks;
}

work_tracker* cell::find_tracker() const noexcept {
  return has_group_mark(has_tracker) ? extras_->tracker.get() : nullptr;
}

// ---- the thread that runs the cell --------------------------------------------------------------

/// Null unless this is an actor of a group, or descends from one.
std::shared_ptr<work_tracker> cell::shared_tracker() {
  if (is_tracked()) return nearest_owner(*this)->find_ownership()->busy;
  if (is_owned_ || !parent_ || !parent_->type().forwards) return nullptr;
  if (!more().tracker) extras_->tracker = std::make_shared<work_tracker>();
  set_group_mark(has_tracker, true);
  return extras_->tracker;
}

request* cell::detach_for_slot() noexcept {
  request* const x = detach_in_hand();
  if (auto tracker = shared_tracker(); tracker && try_add_asker_to_chain(*x))
    new slot_record{*x, std::move(tracker), *this};
  return x;
}

bool cell::are_ticks_held() const noexcept {
  const cell* top = this;
  while (top->is_tracked()) top = top->parent();
  if (!top->has_group_mark(holds_ticks)) return false;
  work_tracker* const tracker = top->find_tracker();
  return !tracker || !tracker->owes_reply(now());
}

void cell::fire_timers(tick at) {
  extras& e = *extras_;
  const auto fire = [this, &e](timer_key key) {
    if (type_->redirect_timer) type_->redirect_timer(*this, key, e.timers.event_of(key));
    else handle_later(new timer_node{key});
  };
  if (!e.held_ticks.empty() && !are_ticks_held())
    for (const timer_key key : std::exchange(e.held_ticks, {})) fire(key);
  while (const auto key = e.timers.pop(at)) {
    if (e.timers.is_periodic(*key) && are_ticks_held()) e.held_ticks.push_back(*key);
    else fire(*key);
  }
  if (!e.held_ticks.empty()) want_wake(at + held_tick_poll_ms);
}

void cell::note_use() noexcept {
  const extras& e = *extras_;
  set_group_mark(in_use, e.timers.has_one_time() || e.watching.size() + e.links.size() > 0 ||
                             (e.attachments && e.attachments->is_any_in_use()));
}

bool cell::freeze(bool is_due) noexcept {
  // The descendants come first, because one that has finished may have sent its result here.
  work_tracker* const tracker = find_tracker();
  const workload shared = tracker ? tracker->work(now()) : workload::none;
  bool answers = false;
  if (is_due) {
    for (const turn* t = turns_; t; t = t->next)
      answers = answers || (request_of(t) && handler_deadline(*request_of(t)) > now());
    // The next request in the mailbox must not follow, unless an open one may depend on it.
    is_frozen_ = shared != workload::reply && !(answers && type_->is_interleaved);
    if (is_frozen_ && answers) raise_stop_token();
  } else {
    const std::optional<bool> has_work =
        extras_ && extras_->attachments ? extras_->attachments->has_work() : std::nullopt;
    is_frozen_ = shared == workload::none && state() == cell_state::running && !turns_ &&
                 !has_work.value_or(waits() > 0 || postponed_count() > 0 || peek_mailbox());
  }
  // After a conflict, only a further incarnation could tell whether they were applied.
  const bool commits =
      factory_->has_uncommitted_events && (turns_ || factory_->has_uncommitted_events(factory()));
  return is_frozen_ && !answers && !commits;
}

timer_queue& cell::timers() { return more().timers; }

/// An overdue periodic timer fires at once, and keeps its phase.
void cell::adopt_timer(const moving_timer& x, node* (*copy)(const node*)) {
  const tick late = std::max<tick>(now() - x.at, 0);
  const tick at = std::max<tick>(x.at + late - (x.period > 0 ? late % x.period : 0), 1);
  more().timers.arm(x.name, at, x.period, x.event, x.period > 0 ? copy : nullptr);
  update_has_timers();
  want_wake(std::max(at, now() + 1));
}

bool cell::has_exclusive_turn() const noexcept {
  for (const turn* t = turns_; t; t = t->next)
    if (!t->envelope || !type_->is_interleaved || !type_->is_interleaved(t->envelope->type->event))
      return true;
  return false;
}

/// The handlers and continuations see a timeout, so that they end before `stopping` runs. A durable
/// actor's commit goes on.
void cell::fail_pending_requests() {
  std::vector<std::uint32_t> pending;
  const auto list = [&](const waiting& w) {
    if (w.seq != 0 && (w.waiter || !is_durable())) pending.push_back(w.seq);
  };
  for (const waiting* w = waiting_; w; w = w->next) list(*w);
  extras_->waits.for_each(list);
  for (const std::uint32_t seq : pending) {
    waiting* const w = closing_ ? nullptr : find_wait(seq);
    if (!w) continue;
    extras_->failed_requests += is_forced() ? 1 : 0;
    complete(*w);
  }
}

void cell::warn_of_losses(const exit_reason& why) noexcept {
  const auto is_stranded = [](const node& x) {
    return x.type->kind == node_kind::event && !can_travel(x) &&
           !is_library_type(x.type->event->type_name);
  };
  std::size_t stranded = 0;
  for (node* x = take_messages(is_stranded); x; ++stranded)
    drop_unhandled(std::exchange(x, x->next), *this);
  std::string lost;
  const auto add = [&lost](std::size_t count, std::string_view what) {
    if (count > 0)
      lost += (lost.empty() ? "" : ", ") + std::string{what} + ": " + std::to_string(count);
  };
  work_tracker* const tracker = find_tracker();
  add(why.what() == exit_reason::kind::killed ? 1 : 0, "actors killed");
  add(extras_ ? std::exchange(extras_->failed_requests, 0) : 0, "its own requests");
  add(tracker ? tracker->take_losses() : 0, "messages of its children, and requests in slots");
  add(stranded, "events that cannot travel");
  if (lost.empty() || !listens(*this, log_level::warning)) return;
  const std::array fields{log_field{"unfinished", lost}};
  log(*this, log_level::warning,
      "the actor had to leave this node before it had finished its work; raise its `shutdown` time "
      "and `cluster.stop_deadline_ms`, answer long polls while `is_draining`, or give its events a "
      "`name`",
      fields);
}

leftover& cell::kept_leftover() {
  if (!more().left) extras_->left = std::make_unique<leftover>();
  return *extras_->left;
}

/// A one-way message whose commit is in doubt cannot go along, because it might be applied twice.
void cell::return_leftover(const exit_reason& why) noexcept {
  const auto any = [](const node&) { return true; };
  node* const unbegun = take_messages(any);
  if (factory_->return_events) factory_->return_events(factory(), *this, true);
  node_queue all;
  all.append(take_messages([](const node& x) { return x.type->kind == node_kind::request; }));
  all.append(unbegun);
  leftover* const left = extras_ && extras_->left ? extras_->left.release() : new leftover;
  left->messages = all.first;
  left->index = index();
  left->from = cell_ptr{this};
  left->reason = why;
  if (!parent_->push_system(left)) destroy(left);
}

}  // namespace coppice::detail
