// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/accepted_work_private.hpp>
#include <coppice/actors/detail/cell_private.hpp>

#include <coppice/actors/delegate.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// Takes the asker's place, and deletes itself when the request leaves.
class token_holder final : public answer_sink {
 public:
  token_holder(request& x, std::shared_ptr<const void> token) noexcept
      : token_(std::move(token)), inner_(x.sink()), asker_(x.redirect(this)) {}
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  void answered(request* x) noexcept override {
    x->restore(asker_);
    delete this;
    answer(x);
  }
  bool takes_back(request* x, errc code, const cause_ptr& because) noexcept override {
    if (!inner_) return false;
    x->restore(asker_);
    if (!inner_->takes_back(x, code, because)) {
      x->redirect(this);
      return false;
    }
    delete this;
    return true;
  }
  bool sends_again(const request& lost) const noexcept override {
    return inner_ && inner_->sends_again(lost);
  }
  const call_mark* mark() const noexcept override { return inner_ ? inner_->mark() : nullptr; }

 private:
  const std::shared_ptr<const void> token_;
  answer_sink* const inner_;
  const std::uintptr_t asker_;
};

}  // namespace

void hold_until_answered(request& x, std::shared_ptr<const void> token) {
  new token_holder{x, std::move(token)};
}

request* cell::detach_for_slot() noexcept {
  request* const x = detach_in_hand();
  if (!parent_ || !parent_->type().keyed || !try_add_asker_to_chain(*x)) return x;
  std::shared_ptr<slot_token>& token = more().slot_requests;
  if (!token) token = std::make_shared<slot_token>();
  hold_until_answered(*x, token);
  return x;
}

bool cell::has_unfinished_events() noexcept {
  if (state() == cell_state::ended) return false;
  for (const node* x = peek_mailbox(); x; x = x->next)
    if (x->type->kind == node_kind::event) return true;
  return factory_->has_uncommitted_events && factory_->has_uncommitted_events(factory());
}

void cell::follow(accepted_work& work) noexcept {
  using enum accepted_work::stage;
  const auto for_each_wait = [this](auto visit) {
    for (waiting* w = waiting_; w; w = w->next) visit(*w);
    if (extras_) extras_->waits.for_each(visit);
  };
  if (work.now == finished) return;
  if (work.now == fresh) {
    peek_mailbox();  // which makes the depth exact
    work.last_message = handled() + depth();
    work.handlers_since = now();
    work.now = mailbox;
  }
  const bool skips_background =
      type_->is_interleaved && now() - work.handlers_since >= accepted_work::background_handler_ms;
  const auto counts = [skips_background](const turn& t) {
    return !skips_background || !t.envelope || t.envelope->type->kind == node_kind::request;
  };
  tick replies_due = 0;
  for (const turn* t = turns_; t; t = t->next)
    if (const request* const asked = request_of(t);
        asked && (t->is_accepted || work.now == mailbox))
      replies_due = std::max(replies_due, handler_deadline(*asked));
  work.replies_due = replies_due;
  if (is_holding()) return;  // its messages wait for the end of a quarantine
  if (work.now == mailbox) {
    if (depth() > 0 && handled() < work.last_message) {
      bool is_stuck = turns_ != nullptr;  // behind a background handler
      for (const turn* t = turns_; t; t = t->next) is_stuck = is_stuck && !counts(*t);
      if (!is_stuck) return;
    }
    for (turn* t = turns_; t; t = t->next) t->is_accepted = true;
    work.now = handlers;
  }
  if (work.now == handlers) {
    for (const turn* t = turns_; t; t = t->next)
      if (t->is_accepted && counts(*t)) return;
    if (counts_waits(*this)) for_each_wait([](waiting& w) { w.is_accepted = !w.waiter; });
    work.now = continuations;
  }
  bool is_waiting = false;
  for_each_wait([&is_waiting](const waiting& w) { is_waiting = is_waiting || w.is_accepted; });
  if (is_waiting) return;
  if (extras_ && extras_->slot_requests) {
    const auto accepted = std::exchange(extras_->slot_requests, std::make_shared<slot_token>());
    accepted->next = extras_->slot_requests;
    work.slot_requests = accepted;
  }
  work.now = finished;
}

}  // namespace coppice::detail
