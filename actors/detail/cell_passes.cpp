// SPDX-License-Identifier: BSD-3-Clause
// Passes through the system list, which share the worker with other actors and with the mailbox.
#include <coppice/actors/detail/cell_private.hpp>

#include <algorithm>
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
inline node* cell::handle_system_message(node* x, slice_work& work) {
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
    if (extras_ && extras_->passes.rest) [[unlikely]] {  // see `on_wake`
      work.until_time_check -= timed_wake::expired(*extras_->passes.rest);
      extras_->passes.rest->next = next;
      next = std::exchange(extras_->passes.rest, nullptr);
    }
  }
  return next;
}

/// A reply that has arrived in time must not expire while it waits behind a late wake.
tick cell::expiry_time(const control_node& wake) const noexcept {
  const bool is_last = !wake.next && !(system_list_.is_open() && system_list_.newest());
  return is_last ? now() : timed_wake::sent_at(wake, now());
}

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
    x = handle_system_message(x, work);
    ++count;
    // Each of many replies may run a continuation that takes long, or sends to a backlog.
    if (--work.until_time_check > 0 && !this_worker.yields_to) [[likely]]
      continue;
    if (interrupts_pass(x, count, work)) return;
  }
  std::uint32_t steps = 1;
  if (extras_ && state() != cell_state::ended) {
    system_passes& p = extras_->passes;
    count += std::exchange(p.before_yield, 0);
    if (system_list_.newest()) {
      p.streak += count;
      lane_.signal();
      // The extra slices in this pass may have produced as many replies again.
      if (resumes && !must_finish_pass()) steps = count;
      p.has_made_way = false;
    } else {
      p = {};
    }
  }
  work.steps += steps;
  work.system_passes += steps;
}

/// A pass is interrupted when its actor yields to a backlog, and when it lasts beyond the
/// millisecond in which its slice began. It looks at the time once per `min_system_messages`
/// messages or expired waits. The `rest` goes first in the actor's next slice.
[[gnu::noinline]] bool cell::interrupts_pass(node* rest, std::uint32_t count, slice_work& work) {
  const bool is_time_up = work.until_time_check <= 0 && now() != this_worker.slice_began;
  if (work.until_time_check <= 0) work.until_time_check = min_system_messages;
  if (!object_ || (!this_worker.yields_to && (!is_time_up || is_pass_urgent()))) return false;
  system_passes& p = more().passes;
  p.rest = rest;
  p.before_yield += count;
  lane_.signal();
  // Without steps, an actor that yields goes on with its slice until the pass has ended.
  if (is_pass_urgent()) return true;
  p.has_made_way = true;
  const std::uint32_t steps =
      is_time_up ? std::max<std::uint32_t>(count, min_system_messages) : count;
  work.steps += steps;
  work.system_passes += steps;
  return true;
}

/// A stop must not wait for further slices, and the mailbox must not overflow meanwhile. With
/// another capacity than the default, a single burst may need all of the mailbox.
bool cell::is_pass_urgent() const noexcept {
  return stop_wanted_ || (stop_marks_.load(std::memory_order_relaxed) & stop_asked) ||
         has_backlog() || (capacity_ != cell_options{}.capacity && depth() > 0);
}

bool cell::must_finish_pass() const noexcept {
  return extras_ && extras_->passes.has_made_way && is_pass_urgent();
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
