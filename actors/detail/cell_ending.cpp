// SPDX-License-Identifier: BSD-3-Clause
// A stop waits behind the messages in the mailbox.
//
// An ending actor waits for its turns, for `stopping` and for its children. Each of those may wait
// for a request to the actor, so it serves or refuses such requests, and leaves all others alone.
#include <coppice/actors/detail/cell_private.hpp>

#include <coppice/actors/ask.hpp>

#include <algorithm>
#include <memory>
#include <utility>

namespace coppice::detail {

namespace {

bool has_early_turn(const turn* t) noexcept {
  while (t && t->is_late) t = t->next;
  return t != nullptr;
}

/// A stop that waits until the earlier messages are handled.
struct queued_stop : waiting {
  queued_stop(exit_reason reason, tick deadline) : why(std::move(reason)), stop_until(deadline) {
    discard = [](waiting& w) noexcept { delete static_cast<queued_stop*>(&w); };
  }
  ~queued_stop() { drop_answer(*this); }

  exit_reason why;
  const tick stop_until;
};

}  // namespace

void cell::on_stop(control_node& c) {
  if (c.flag) ends_with_incarnation_.store(true, std::memory_order_relaxed);
  const tick mailbox_ms = c.index, until = stop_node::deadline_of(c);
  const bool is_alive = state() == cell_state::running || state() == cell_state::starting;
  if (mailbox_ms == 0 || !is_alive) return obey_stop(std::move(c.reason), until);
  // A supervisor's calls would only start children that it is about to stop.
  const bool waits = depth() > 0 && (!type_->child_report || type_->forwards) && !stop_wanted_ &&
                     !suspended_ && !has_group_mark(hands_back | has_to_go);
  if ((waits || type_->child_report || extras_ || is_forced()) && more().stop_due == 0)
    extras_->stop_due = now() + 2 * mailbox_ms;
  if (!waits) return obey_stop(std::move(c.reason), until);
  mark_leaving();
  auto* const queued = new queued_stop{std::move(c.reason), until};
  queued->resume = [](waiting& w) {
    const std::unique_ptr<queued_stop> due{static_cast<queued_stop*>(&w)};
    due->here->obey_stop(std::move(due->why), due->stop_until);
  };
  await_room(this, *queued, mailbox_ms);
  extras_->stop_credit = queued->seq;
}

void cell::obey_stop(exit_reason why, tick until) {
  if (state() == cell_state::starting) return kill_incarnation(std::move(why));
  if (state() == cell_state::down) {
    stop_marks_.store(0, std::memory_order_relaxed);
    return report(report_kind::ended, std::move(why));
  }
  if (state() != cell_state::running) return;
  const bool awaits_asks = has_group_mark(has_to_go) && is_of_application_ && waits() > 0;
  if (!turns_ && !type_->stopping && !is_owner() && !awaits_asks)
    return finish_incarnation(std::move(why));
  if (extras_ && extras_->attachments && extras_->attachments->defers_stop(why, extras_->stop_due))
    return;
  mark_stop(std::move(why), until);
  const tick due = extras_->stop_due != 0 ? extras_->stop_due : now() + shutdown_ms_;
  extras_->asks_until = awaits_asks ? (now() + due) / 2 : 0;
  if (awaits_asks) want_wake(extras_->asks_until);
  // A second grace period would use up the time that the rest of the tree has to stop.
  if (home().attempts.has_expired() && runs_delivery()) kill_incarnation(exit_reason::killed());
  else stop_if_idle();
}

/// The other half of each actor's time is for its `stopping`.
tick cell::mailbox_time_for(tick shutdown_of_child) const noexcept {
  tick time = shutdown_of_child;
  if (closing_ && extras_->stop_due != 0) time = std::min(time, extras_->stop_due - now());
  else if (closing_ && !(extras_->stop_until && extras_->stop_reason.clean())) return 0;
  else if (closing_) time = std::min(time, extras_->stop_until - now());  // its own `stop()`
  return std::max<tick>(time / 2, 1);
}

bool cell::has_callers_to_release() const noexcept {
  if (!(stop_wanted_ || closing_) ||
      (state() != cell_state::running && state() != cell_state::stopping))
    return false;
  return is_owner() || (turns_ && type_->is_interleaved && is_of_application_ && !is_durable());
}

/// Whether the end cannot go on while `x` waits. Any other refusal could make a child crash early.
bool cell::delays_end(const node& x) const noexcept {
  if (x.type->kind != node_kind::request && x.type->kind != node_kind::credit) return false;
  const auto& asked = static_cast<const request&>(x);
  if (turns_ && awaits_reply_to(asked)) return true;
  return closing_ && (blocks_descendant(x, *this) || (turns_ && is_owned_by(asked.asker(), *this)));
}

void cell::refuse_while_ending(node* x) const noexcept {
  answer_failed(static_cast<request*>(x), errc::cycle,
                make_cause("the actor is ending and waits for its handlers or children, one of "
                           "which waits for this reply",
                           path()));
}

/// Puts the requests that the actor serves into `extras::interleaved`. A turn may be queued behind
/// any request of a descendant. Once the turns from before the stop have ended, the actor serves
/// only what its other turns wait for, so that the stop makes progress.
void cell::sort_while_ending(node* first, node_queue& others) noexcept {
  const bool may_serve = first && turns_ && type_->is_interleaved && !closing_ && !suspended_;
  const bool serves_descendants = may_serve && has_early_turn(turns_);
  while (first) {
    node* const oldest = first;  // an arrival goes where its message goes
    node* const x = oldest->type->kind == node_kind::arrival ? oldest->next : oldest;
    first = std::exchange(x->next, nullptr);
    const bool can_run = may_serve && x->type->kind == node_kind::request &&
                         type_->is_interleaved(x->type->event) && !is_postponed(*x);
    const bool is_needed = delays_end(*x);
    const bool is_of_descendant =
        can_run &&
        (blocks_descendant(*x, *this) || is_owned_by(static_cast<request*>(x)->asker(), *this));
    if (can_run && (is_needed || (is_of_descendant && serves_descendants))) {
      extras_->interleaved.append(oldest);
    } else if (is_needed || (can_run && blocks_descendant(*x, *this))) {
      if (oldest != x) destroy(oldest);
      if (x->type->counted()) leaves_mailbox(*x);
      refuse_while_ending(x);
    } else {
      others.append(oldest);
    }
  }
}

node* cell::next_while_ending() noexcept {
  extras& e = more();
  if (e.stop_until) want_wake(e.stop_until);
  node_queue others{held_first_, held_last_};
  if (!std::exchange(e.partitioned, true)) {
    remove_postponed([this](node* x) { return delays_end(*x) && (refuse_while_ending(x), true); });
    node_queue queued = std::exchange(e.interleaved, {});
    queued.append(std::exchange(others, {}).first);
    sort_while_ending(queued.first, others);
  }
  if (!lane_.empty()) sort_while_ending(lane_.take(), others);
  held_first_ = others.first;
  held_last_ = others.last;
  return open_turns() < max_turns ? e.pop_interleaved() : nullptr;
}

}  // namespace coppice::detail
