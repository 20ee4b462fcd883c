// SPDX-License-Identifier: BSD-3-Clause
// An incarnation that owns children waits for them between its `stopping` and its destructor.
#include <coppice/actors/detail/cell_private.hpp>

#include <memory>
#include <utility>

namespace coppice::detail {

bool is_owned_by(const cell* x, const cell& owner) noexcept {
  for (; x && x->is_owned(); x = x->parent())
    if (x->parent() == &owner) return true;
  return false;
}

bool blocks_descendant(const node& x, const cell& owner) noexcept {
  if (x.type->kind != node_kind::request && x.type->kind != node_kind::credit) return false;
  const auto& asked = static_cast<const request&>(x);
  if (!asked.held) return false;
  for (const chain_link* l = asked.chain; l; l = l->next)
    if (is_owned_by(l->who.get(), owner)) return true;
  return is_owned_by(asked.asker(), owner);
}

bool has_delegated_work(const cell& owner) noexcept {
  const ownership* const owned = owner.find_ownership();
  return owned && owned->delegated > 0 &&
         owner.now() < owned->last_delegated_at + owner.shutdown_ms();
}

ownership* cell::find_ownership() const noexcept {
  return marks_.load(std::memory_order_acquire) & has_ownership ? extras_->owned.get() : nullptr;
}

void cell::set_ownership(std::unique_ptr<ownership> made) {
  more().owned = std::move(made);
  marks_.fetch_or(has_ownership, std::memory_order_release);
}

std::uint32_t cell::owned_count() const noexcept {
  const ownership* const owned = find_ownership();
  return owned ? owned->size.load(std::memory_order_relaxed) : 0;
}

/// A successor waits for its predecessor's end, but its ref must work as if it had started. It
/// therefore keeps the signals for its first incarnation. False: `c` is to be handled now.
bool cell::defer_until_start(control_node& c) {
  switch (c.what) {
    case control::stop:
    case control::kill:
    case control::suspend:
    case control::resume:
    case control::link:
    case control::unlink:
    case control::signal: c.next = std::exchange(more().envelopes, &c); return true;
    case control::start:
    case control::end:
      // They follow `c` in the list that is being handled.
      while (node* const x = extras_ ? extras_->envelopes : nullptr)
        extras_->envelopes = std::exchange(x->next, std::exchange(c.next, x));
      return false;
    default: return false;
  }
}

/// False: there are none to wait for.
bool cell::await_children(const exit_reason& why, bool was_starting) noexcept {
  extras& e = *extras_;
  state_.store(cell_state::stopping, std::memory_order_relaxed);
  if (e.owned->end_children(kills_children_ || why.what() == exit_reason::kind::killed))
    return false;
  awaits_children_ = true;
  e.was_starting = was_starting;
  e.stop_reason = why;
  // A stop that was requested without a deadline has its supervisor's.
  if (!e.stop_until && !stop_wanted_) e.stop_until = deadline_in(shutdown_ms_);

  if (in_hand_) {
    in_hand_->next = e.envelopes;
    e.envelopes = std::exchange(in_hand_, nullptr);
  }
  for (node** link = &e.envelopes; *link;) {
    if (blocks_descendant(**link, *this)) settle(std::exchange(*link, (*link)->next), why);
    else link = &(*link)->next;
  }
  node_queue queued = std::exchange(e.interleaved, {});
  queued.append(std::exchange(held_first_, nullptr));
  held_last_ = nullptr;
  refuse_descendants(queued.first);
  return true;
}

void cell::check_children() noexcept {
  if (!extras_->owned->end_children(kills_children_)) return;
  awaits_children_ = false;
  stop_marks_.store(0, std::memory_order_relaxed);  // of a stop that has arrived meanwhile
  destroy_incarnation(extras_->stop_reason, extras_->was_starting);
}

/// Answers the requests in this chain for which descendants wait, and keeps the other messages.
void cell::refuse_descendants(node* first) noexcept {
  while (first) {
    node* const x = std::exchange(first, first->next);
    x->next = nullptr;
    const bool is_arrival = first && x->type->kind == node_kind::arrival;
    if (!blocks_descendant(is_arrival ? *first : *x, *this)) {
      append(x);
    } else if (is_arrival) {
      destroy(x);
    } else {
      if (x->type->counted()) leaves_mailbox(*x);
      answer_failed(static_cast<request*>(x), errc::cycle,
                    make_cause("the actor is ending and waits for its children, one of which "
                               "waits for this reply",
                               path()));
    }
  }
}

/// A child's cell holds its parent's, so the last ref to a leaf can free a whole branch. This loop
/// keeps that from recursing.
void cell::release_owner() noexcept {
  static thread_local constinit cell_ptr* next_owner = nullptr;
  if (next_owner && !*next_owner) {
    *next_owner = std::move(parent_);
    return;
  }
  cell_ptr next = std::move(parent_);
  cell_ptr* const outer = std::exchange(next_owner, &next);
  while (next) release(next.detach());
  next_owner = outer;
}

}  // namespace coppice::detail
