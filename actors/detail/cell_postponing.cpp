// SPDX-License-Identifier: BSD-3-Clause
// Messages that wait because of `postpone`. While there are any, or a type is postponed, the run
// loop takes messages through `step_postponing`, so other actors pay nothing for this.
#include <coppice/actors/detail/cell_private.hpp>

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/overflow_advice_private.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

/// For an expired request or credit, or a cancelled timer.
void discard_postponed(const cell& here, node* x) noexcept {
  if (x->type->kind == node_kind::credit)
    return answer_failed(
        static_cast<request*>(x), errc::timeout,
        make_cause("no room within the deadline: the actor postpones too many messages",
                   here.path()));
  if (x->type->kind != node_kind::request) return destroy(x);
  answer_failed(static_cast<request*>(x), errc::expired,
                make_cause("its deadline passed while it was postponed", here.path()));
}

void refuse_postponed(const cell& here, node* x, bool is_memory_low) noexcept {
  if (!has_caller(*x)) {
    here.home().dead(dead_letter_reason::overflow, *x, &here, postponed_overflow_advice);
    if (here.has_elastic_mailbox()) here.home().reserve->note_loss(here, postponed_overflow_advice);
    return destroy(x);
  }
  cause_ptr why = is_memory_low ? cause_of_kind(cause_kind::low_memory, memory_refusal, here.path())
                                : make_cause(std::string{postponed_overflow_advice}, here.path());
  record_failure({failure_type::refusal, here, why->what});
  answer_failed(static_cast<request*>(x), errc::overloaded, std::move(why));
}

}  // namespace

std::uint32_t cell::postponed_count() const noexcept {
  return marks_.load(std::memory_order_acquire) & has_postponed ? extras_->postponed->size() : 0;
}

void cell::postpone(const event_type& event, bool on) {
  if (const char* const kind = restricted_kind())
    throw bad_result{error{errc::invalid, std::string{kind} + " cannot postpone messages", path()}};
  if (closing_ || (!on && listening_ != listening::postponing)) return;
  if (!more().postponed) {
    extras_->postponed = std::make_unique<postponed_messages>();
    extras_->postponed_reserve = std::make_unique<reserve_share>();
    marks_.fetch_or(has_postponed, std::memory_order_release);
  }
  extras_->postponed->set(event, on);
  listening_ = listening::postponing;
}

/// Handles or postpones one message. False: there is none that can run now.
bool cell::step_postponing() {
  postponed_messages& all = *extras_->postponed;
  const auto may_run = [this](const event_type& event) {
    return !turns_ || (type_->is_interleaved(&event) && open_turns() < max_turns);
  };
  if (all.counted() <= capacity_ && all.kib() <= weight_limit_) all.is_overfull = false;
  if (node* const released = all.take_released(may_run)) {
    if (!turns_) extras_->is_wait_timed = false;
    extras_->postponed_reserve->settle(all.counted(), capacity_);
    dispatch_released(released);
    return true;
  }
  if (turns_ && all.released_type()) time_blocked_message(nullptr);
  if (!all.is_active()) listening_ = listening::to_all;
  node* x = turns_ ? next_interleaved() : next_event();
  if (!x) return false;
  if (x->type->kind == node_kind::arrival) x = event_behind(x);
  if (!x) return true;
  if (is_postponed(*x)) {
    if (x->type->counted()) leaves_mailbox(*x);
    add_postponed(x);
  } else {
    dispatch(x);
  }
  return true;
}

bool cell::is_postponed(const node& x) const noexcept {
  if (listening_ != listening::postponing) return false;
  // A credit without a deadline only follows a notice through the mailbox.
  if (x.type->kind == node_kind::credit)
    return static_cast<const request&>(x).until != 0 && extras_->postponed->counted() > 0;
  return extras_->postponed->is_on(event_in(x));
}

void cell::add_postponed(node* x) {
  if (is_expired(*x, now())) return discard_postponed(*this, x);
  postponed_messages& all = *extras_->postponed;
  if (x->type->kind == node_kind::credit) {
    all.add_credit(x);
    return schedule_postponed_sweep(all.first_deadline());
  }
  const std::uint32_t weight = weight_of(*x);
  const auto is_heavy = [&](std::uint64_t kib) {
    return weight > 0 && kib > 0 && kib + weight > weight_limit_;
  };
  const auto is_full = [&] {
    // An actor's timers have their own limit.
    if (!x->type->counted())
      return x->type->kind == node_kind::notice && all.uncounted() >= 2 * max_relations;
    return all.counted() >= capacity_ || is_heavy(all.kib());
  };
  const bool has_expired = all.first_deadline() != 0 && all.first_deadline() <= now();
  // A sweep reads all messages, so a burst in the reserve must not cause one for each deadline.
  if (has_expired && is_full() && !extras_->postponed_reserve->is_in_use()) sweep_postponed();
  const bool is_memory_low =
      weight > 0 && all.kib() >= backlog_kib_under_pressure && is_refused_for_memory(home(), *x);
  const auto fits_beyond_limits = [&] {
    return is_one_way(*x) &&
           ((has_elastic_mailbox() && !is_heavy(all.kib()) &&
             extras_->postponed_reserve->admits(*this, *x)) ||
            (all.counted_since_credit() < capacity_ && !is_heavy(all.kib_since_credit())));
  };
  if (!is_paced(*x) && (is_memory_low || is_full())) {
    if (is_memory_low || !fits_beyond_limits()) return refuse_postponed(*this, x, is_memory_low);
    all.is_overfull = true;
  }
  if (x->type->on_postponed) x->type->on_postponed(x, true);
  all.add(x, *event_in(*x));
  schedule_postponed_sweep(all.first_deadline());
}

/// The message bypasses load shedding and eviction, because its wait was no sign of overload.
void cell::dispatch_released(node* x) {
  if (!x->type->counted()) return dispatch(x);
  if (x->type->on_postponed) x->type->on_postponed(x, false);
  if (is_expired(*x, now())) return discard_postponed(*this, x);
  if (x->type->kind == node_kind::request) {
    enters_mailbox(*x);
    if (!begin_request(*static_cast<request*>(x))) return;
    leaves_mailbox(*x);
  }
  if (home().is_screening.load(std::memory_order_acquire))
    call_screened_handler(static_cast<traced_node*>(x));
  else if (is_holding() && is_one_way(*x)) screen_one_way(x);
  else call_admitted_handler(x, {x->type->event, x});
}

/// An expired request is answered promptly, because it holds a place in its group or guard.
void cell::sweep_postponed() {
  postponed_messages& all = *extras_->postponed;
  remove_postponed([this, at = now()](node* x) {
    if (!is_expired(*x, at) && (x->type->kind == node_kind::credit || event_in(*x))) return false;
    discard_postponed(*this, x);
    return true;
  });
  all.sweep_at = 0;
  schedule_postponed_sweep(all.first_deadline());
}

/// `due`: zero if no sweep is needed.
void cell::schedule_postponed_sweep(tick due) {
  constexpr std::size_t checks_per_ms = 100;  // a sweep reads all messages
  postponed_messages& all = *extras_->postponed;
  if (due == 0) return;
  const auto interval = static_cast<tick>(all.size() / checks_per_ms);
  const tick at = std::max(due, now() + interval);
  if (all.sweep_at != 0 && all.sweep_at <= at) return;
  all.sweep_at = at;
  want_wake(at);
}

/// From now on, the rules of the mailbox decide whether the next incarnation gets the messages.
void cell::return_postponed() noexcept {
  postponed_messages& all = *extras_->postponed;
  const bool is_replaying = all.returned_until > handled();
  all.returned_kib = std::max(all.kib(), is_replaying ? all.returned_kib.load() : 0);
  all.returned_until = std::max<std::uint64_t>(all.returned_until, handled() + all.counted());
  node_queue returned;
  all.take_all([&](node* x) {
    if ((!x->type->counted() && x->type->kind != node_kind::credit) || is_expired(*x, now()))
      return discard_postponed(*this, x);
    x->next = nullptr;
    if (x->type->counted()) enters_mailbox(*x);
    returned.append(x);
  });
  take_over_reserve(*extras_->postponed_reserve);
  sweep_postponed();
  returned.append(std::exchange(extras_->interleaved, {}).first);
  returned.append(held_first_);
  held_first_ = returned.first;
  held_last_ = returned.last;
}

/// For a one-way message that the mailbox has refused with `why`. `room` did not count the
/// postponed messages, so the batch that follows it must fit after a restart has returned them to
/// the mailbox.
lane::outcome cell::push_beside_returned(node* x, lane::outcome why) noexcept {
  using enum lane::outcome;
  if ((why != full && why != heavy) || policy_ == overflow::drop_oldest ||
      !(marks_.load(std::memory_order_acquire) & has_postponed))
    return why;
  const postponed_messages& all = *extras_->postponed;
  const std::uint64_t until = all.returned_until, done = handled();
  const std::uint32_t weight = weight_of(*x);
  if (until <= done || depth() >= capacity_ + std::min<std::uint64_t>(until - done, capacity_) ||
      lane_.is_saturated() || (weight > 0 && is_refused_for_memory(home(), *x)))
    return why;
  const std::uint64_t before = weight_.fetch_add(weight, std::memory_order_relaxed);
  const std::uint64_t of_others = before - std::min<std::uint64_t>(before, all.returned_kib);
  const bool is_heavy = weight > 0 && of_others > 0 && of_others + weight > weight_limit_;
  const lane::outcome outcome = is_heavy ? heavy : lane_.push_unlimited(x);
  if (outcome == wake) schedule_for_event();
  else if (outcome != put) take_off(weight);
  return outcome == wake ? put : outcome;
}

}  // namespace coppice::detail
