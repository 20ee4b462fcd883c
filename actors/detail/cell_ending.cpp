// SPDX-License-Identifier: BSD-3-Clause
// An ending actor waits for its turns, for `stopping` and for its children. Each of those may wait
// for a request to the actor, so it serves or refuses such requests, and leaves all others alone.
#include <coppice/actors/detail/cell_private.hpp>

#include <utility>

namespace coppice::detail {

namespace {

bool has_early_turn(const turn* t) noexcept {
  while (t && t->is_late) t = t->next;
  return t != nullptr;
}

}  // namespace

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
