// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/pending_replies.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/outside_gate_private.hpp>

#include <algorithm>
#include <utility>
#include <vector>

namespace coppice::detail {

pending_replies::entry::~entry() {
  drop_answer(*this);
  if (unsent) destroy(unsent);
}

void pending_replies::entry_list::append(entry& e) noexcept {
  e.before = last;
  e.behind = nullptr;
  (last ? last->behind : first) = &e;
  last = &e;
}

pending_replies::entry& pending_replies::entry_list::remove(entry& e) noexcept {
  (e.before ? e.before->behind : first) = e.behind;
  (e.behind ? e.behind->before : last) = e.before;
  return e;
}

pending_replies::pending_replies(cell& owner, std::size_t max_in_flight, output_gate_access gate)
    : owner_(owner), gate_(gate), max_in_flight_(max_in_flight), turn_(owner.turn_) {
  if (owner.is_durable() && !gate.of)
    throw bad_result{error{errc::invalid,
                           "the reply_set of a durable actor needs the actor's own class: pass "
                           "`*this` instead of an `actor_base&`",
                           owner.path()}};
  if (turn_) next_of_turn_ = std::exchange(turn_->reply_sets, this);
}

pending_replies::~pending_replies() {
  if (turn_) {
    pending_replies** link = &turn_->reply_sets;
    while (*link != this) link = &(*link)->next_of_turn_;
    *link = next_of_turn_;
  }
  for (entry* e : {queued_.first, pending_.first, completed_.first})
    while (e) delete std::exchange(e, e->behind);
}

void pending_replies::on_turn_end(turn& t) noexcept {
  for (pending_replies* set = t.reply_sets; set; set = set->next_of_turn_) set->turn_ = nullptr;
}

// ---- sending ------------------------------------------------------------------------------------

void pending_replies::enter(entry& e, entry_list& in) noexcept {
  e.set = this;
  e.index = next_index_++;
  e.resume = [](waiting& w) { static_cast<entry&>(w).set->on_completed(static_cast<entry&>(w)); };
  ++size_;
  in.append(e);
}

void pending_replies::add_request(entry* added, cell* to, request* x, std::int64_t timeout_ms) {
  added->unsent = x;
  added->to = cell_ptr{to};
  added->timeout_ms = timeout_ms;
  enter(*added, queued_);
  send_queued();
}

request* pending_replies::add_callback(entry* added, request* x, std::int64_t timeout_ms) {
  added->is_callback = true;
  enter(*added, pending_);
  turn* const running = std::exchange(owner_.turn_, nullptr);  // a callback joins no call chain
  request* const ready = owner_.prepare_ask(&owner_, x, *added, timeout_ms);
  owner_.turn_ = running;
  return ready;
}

/// The requests join the call chain of the set's turn, also while that turn is suspended.
void pending_replies::send_queued() {
  turn* const running = std::exchange(owner_.turn_, turn_);
  while (queued_.first && (max_in_flight_ == 0 || in_flight_ < max_in_flight_)) {
    entry& e = queued_.remove(*queued_.first);
    pending_.append(e);
    ++in_flight_;
    const cell_ptr to = std::move(e.to);
    request* const x = std::exchange(e.unsent, nullptr);
    if (gate_.of) gate_.ask(*gate_.of, to.get(), x, e, e.timeout_ms);
    else owner_.ask(to.get(), x, e, e.timeout_ms);
  }
  owner_.turn_ = running;
}

// ---- waiting ------------------------------------------------------------------------------------

/// Resumes the turn last, because that may destroy the set.
void pending_replies::on_completed(entry& e) {
  completed_.append(pending_.remove(e));
  if (!e.is_callback) --in_flight_;
  // A durable actor takes the envelope from a turn that it has rolled back.
  if (!turn_ || (turn_->kind == turn_kind::event && !turn_->envelope)) return;
  const bool resumes = wakeup_.waiter && !wakeup_.complete && is_wait_over();
  if (resumes) wakeup_.forget();  // so that it does not count towards `pending_asks`
  send_queued();
  if (resumes) owner_.complete(wakeup_);
}

bool pending_replies::is_wait_over() const noexcept {
  return (!pending_.first && !queued_.first) || (completed_.first && !awaits_all_);
}

pending_replies::wakeup& pending_replies::await_any(std::int64_t timeout_ms) {
  return await(false, timeout_ms < longest_wait.count() ? owner_.deadline_in(timeout_ms) : 0);
}

pending_replies::wakeup& pending_replies::await_all() { return await(true, 0); }

/// `until` may be zero, because each entry has a deadline.
pending_replies::wakeup& pending_replies::await(bool all, tick until) {
  if (!turn_ || turn_ != owner_.turn_)
    throw bad_result{error{errc::invalid,
                           "a reply_set can be awaited only in the turn that has created it: make "
                           "it a local variable of the coroutine",
                           owner_.path()}};
  awaits_all_ = all;
  wakeup_.waiter = nullptr;
  wakeup_.complete = is_wait_over();
  if (!wakeup_.complete && until != 0) owner_.expect(wakeup_, until);
  return wakeup_;
}

void pending_replies::sort_completed() {
  const entry* in_order = completed_.first;
  while (in_order && in_order->behind && in_order->index < in_order->behind->index)
    in_order = in_order->behind;
  if (in_order == completed_.last) return;
  // Unless most replies have been taken already, an entry's index is its position.
  const bool is_dense = next_index_ / 4 <= size_;
  std::vector<entry*> all(is_dense ? next_index_ : 0);
  for (entry* e = completed_.first; e; e = e->behind)
    (is_dense ? all[e->index] : all.emplace_back()) = e;
  if (!is_dense) std::ranges::sort(all, {}, &entry::index);
  completed_ = {};
  for (entry* e : all)
    if (e) completed_.append(*e);
}

pending_replies::entry* pending_replies::take_completed() noexcept {
  if (!completed_.first) return nullptr;
  --size_;
  return &completed_.remove(*completed_.first);
}

// ---- callbacks ----------------------------------------------------------------------------------

callback_target::callback_target(cell& owner, request* x) noexcept
    : gate_(outside_gate::of(owner.home())), request_(x) {}

callback_target::~callback_target() {
  request* const x = claim();
  if (!x) return;
  x->type->fail(x, errc::unanswered, make_cause("the callback was destroyed without a call"));
  send(x);
}

void callback_target::send(request* x) const noexcept {
  const cell_ptr owner{x->asker()};
  if (const outside_gate::pass entered{*gate_, owner.get()}; entered) answer(x);
  else destroy(x);
}

}  // namespace coppice::detail
