// SPDX-License-Identifier: BSD-3-Clause
// An incarnation that owns children waits for them between its `stopping` and its destructor.
#include <coppice/actors/detail/cell_private.hpp>

#include <memory>
#include <utility>

namespace coppice::detail {

bool is_owned_by(const cell* x, const cell& owner) noexcept {
  if (!owner.find_ownership()) return false;
  for (; x; x = x->parent())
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

bool is_callback(const node& x, const cell& actor) noexcept {
  if (x.type->kind != node_kind::request) return false;
  const auto& asked = static_cast<const request&>(x);
  return blocks_descendant(x, actor) ||
         (!actor.is_durable() && is_waiting_caller(actor, asked) && !waits_for(actor, asked));
}

ownership* cell::find_ownership() const noexcept {
  return marks_.load(std::memory_order_acquire) & has_ownership ? extras_->owned.get() : nullptr;
}

void cell::set_ownership(std::unique_ptr<ownership> made) {
  made->busy = shared_tracker();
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
  e.partitioned = false;  // see `next_while_ending`
  return true;
}

void cell::check_children() noexcept {
  if (!extras_->owned->end_children(kills_children_)) return;
  awaits_children_ = false;
  stop_marks_.store(0, std::memory_order_relaxed);  // of a stop that has arrived meanwhile
  destroy_incarnation(extras_->stop_reason, extras_->was_starting);
}

/// A child may end before its parent's `watch` or `link` arrives. Most children end with a plain
/// `normal` or `shutdown`, which need no `extras`.
void cell::remember_exit(const exit_reason& why) noexcept {
  constexpr std::uint8_t both = was_shut_down | has_last_exit;
  if (marks_.load(std::memory_order_relaxed) & both)
    marks_.fetch_and(static_cast<std::uint8_t>(~both), std::memory_order_relaxed);
  if (why.why() || !why.clean()) {
    more().last_exit = why;
    marks_.fetch_or(has_last_exit, std::memory_order_relaxed);
  } else if (why.what() == exit_reason::kind::shutdown) {
    marks_.fetch_or(was_shut_down, std::memory_order_relaxed);
  }
}

/// What `other` learns of an earlier exit. On the cell's thread, or once the address has ended.
exit_reason cell::exit_seen_by(const cell& other, const char* otherwise, std::string where) const {
  if (!is_owned_ || parent() != &other || incarnation() == 0)
    return exit_reason{exit_reason::kind::noproc, make_cause(otherwise, std::move(where))};
  const std::uint8_t marks = marks_.load(std::memory_order_relaxed);
  if (marks & has_last_exit) return extras_->last_exit;
  return marks & was_shut_down ? exit_reason::shutdown() : exit_reason::normal();
}

/// False: the other address has ended.
bool cell::tell_relation(cell& other, control what) noexcept {
  auto* const c = new control_node{what};
  c->from = cell_ptr{this};
  c->incarnation = incarnation();
  c->flag = other.is_owned() && other.parent() == this &&
            extras_->owned->spawning_message == handled() &&
            other.number() >= extras_->owned->first_of_handler;
  if (other.push_system(c)) return true;
  destroy(c);
  return false;
}

/// Whether an incarnation has ended between `spawn_child` and this `watch` or `link`.
bool cell::has_exited_before(const control_node& relation) const noexcept {
  return relation.flag && incarnation() > (state() == cell_state::down ? 0U : 1U);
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
