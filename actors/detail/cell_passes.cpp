// SPDX-License-Identifier: BSD-3-Clause
// Passes through the system list, which share the worker with other actors and with the mailbox.
#include <coppice/actors/detail/cell_private.hpp>

#include <cstdint>
#include <utility>

namespace coppice::detail {

namespace {

/// After this many system messages without a break, the oldest messages of the mailbox are overdue.
constexpr std::uint32_t max_system_streak = 1'000;
/// How many of them go first, and for how long.
constexpr std::uint32_t max_overdue_messages = 64;
constexpr tick max_overdue_ms = 2;

bool are_replies_or_wakes(const node* x) noexcept {
  for (; x; x = x->next)
    if (x->type->kind != node_kind::reply &&
        (x->type->kind != node_kind::control ||
         static_cast<const control_node*>(x)->what != control::wake))
      return false;
  return true;
}

}  // namespace

/// Returns the next message of the pass.
inline node* cell::handle_system_message(node* x) {
  node* next = x->next;
  if (this_worker.mark) this_worker.mark->next_signal();
  if (x->type->kind == node_kind::reply) {
    on_reply(static_cast<request*>(x));
  } else if (x->type->kind == node_kind::credit && type_->proxy && object_) {
    x->next = nullptr;
    type_->dispatch(object_, x, *this);
  } else if (x->type->kind == node_kind::credit) {
    x->type = &credit_node::as_reply;
    answer(static_cast<request*>(x));
  } else if (auto& c = *static_cast<control_node*>(x); !is_owned_ || incarnation() > 0 ||
                                                       state() != cell_state::down ||
                                                       !defer_until_start(c)) {
    next = c.next;
    on_control(c);
    destroy(x);
  }
  return next;
}

/// A pass that yields uses no steps until it ends, so no stop waits behind it for another slice.
void cell::handle_system(slice_work& work) {
  const bool resumes = extras_ && extras_->passes.before_yield > 0;
  if (resumes) lane_.signal();  // for the list itself
  if (extras_ && !resumes && extras_->passes.streak > 0) [[unlikely]] {
    if (extras_->passes.overdue > 0 && handle_overdue()) {
      ++work.steps;
      return;
    }
    if (extras_->passes.streak >= max_system_streak) count_overdue();
  }
  std::uint32_t count = 0;
  for (node* x = resumes ? std::exchange(extras_->passes.rest, nullptr) : system_list_.take(); x;) {
    x = handle_system_message(x);
    ++count;
    // Each of many replies may run a continuation that sends.
    if (!this_worker.yields_to || !object_) [[likely]]
      continue;
    system_passes& p = more().passes;
    (p.rest ? p.rest->next : p.rest) = x;  // see `on_wake`
    p.before_yield += count;
    lane_.signal();
    return;
  }
  std::uint32_t steps = 1;
  if (extras_ && state() != cell_state::ended) {
    system_passes& p = extras_->passes;
    count += std::exchange(p.before_yield, 0);
    if (system_list_.newest()) {
      p.streak += count;
      lane_.signal();
      // The extra slices in this pass may have produced as many replies again.
      if (resumes) steps = count;
    } else {
      p = {};
    }
  }
  work.steps += steps;
  work.system_passes += steps;
}

/// Called before a pass, which therefore handles all replies that were sent before these messages.
void cell::count_overdue() noexcept {
  system_passes& p = extras_->passes = {};
  if (!is_of_application_ || state() != cell_state::running) return;
  if (!lane_.empty()) append(lane_.take());
  for (const node* x : {extras_->interleaved.first, held_first_})
    for (; x && p.overdue < max_overdue_messages; x = x->next)
      if (x->type->kind != node_kind::arrival) ++p.overdue;
}

/// Handles the oldest message ahead of newer replies. False: the system list must go first.
bool cell::handle_overdue() {
  system_passes& p = extras_->passes;
  if (p.overdue_until == 0) p.overdue_until = now() + max_overdue_ms;
  const node* oldest = extras_->interleaved.first ? extras_->interleaved.first : held_first_;
  if (oldest && oldest->type->kind == node_kind::arrival) oldest = oldest->next;
  const bool listens = oldest && state() == cell_state::running && !stop_wanted_ && !suspended_ &&
                       listening_ == listening::to_all;
  const event_type* const event = listens ? event_in(*oldest) : nullptr;
  const bool interleaves =
      event && type_->is_interleaved && type_->is_interleaved(event) && open_turns() < max_turns;
  if (!listens || (turns_ && !interleaves) || now() >= p.overdue_until ||
      !are_replies_or_wakes(system_list_.newest())) {
    p.overdue = 0;
    return false;
  }
  --p.overdue;
  lane_.signal();
  dispatch(next_event());
  return true;
}

}  // namespace coppice::detail
