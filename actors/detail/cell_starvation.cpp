// SPDX-License-Identifier: BSD-3-Clause
// Warns of a message that interleaved turns keep from running. One waiting message is timed at
// once.
#include <coppice/actors/detail/cell_private.hpp>

#include <coppice/actors/log.hpp>

#include <algorithm>
#include <array>
#include <memory>

namespace coppice::detail {

namespace {

constexpr tick starvation_ms = 10'000, starvation_warning_interval_ms = 60'000;

bool has_interleaved_turn(const turn* t, const actor_type& type) noexcept {
  while (t && !(t->envelope && type.is_interleaved(t->envelope->type->event))) t = t->next;
  return t != nullptr;
}

}  // namespace

/// `interleaved`: a message that waits for the limit on turns. Null: an ordinary message waits.
void cell::time_blocked_message(const node* interleaved) {
  extras& e = *extras_;
  if (!is_of_application_ || (e.is_wait_timed && (interleaved || !e.blocked->message))) return;
  if (!e.blocked) e.blocked = std::make_unique<blocked_message>();
  e.is_wait_timed = true;
  e.blocked->message = interleaved;
  e.blocked->handled = handled();
  e.blocked->check_at = std::max(now() + starvation_ms, e.blocked->next_warning);
  want_wake(e.blocked->check_at);
}

void cell::warn_of_blocked_message() {
  extras& e = *extras_;
  e.is_wait_timed = false;
  // The turns of an isolated replica are in its process, so only passing messages show them.
  const bool is_interleaving =
      type_->process ? handled() > e.blocked->handled : has_interleaved_turn(turns_, *type_);
  if (suspended_ || !is_interleaving) return;
  const node* const timed = e.blocked->message;
  const event_type* event = !timed && e.postponed ? e.postponed->released_type() : nullptr;
  for (const node* x = timed ? e.interleaved.first : held_first_; x && !event; x = x->next)
    if ((!timed || x == timed) && !is_postponed(*x)) event = event_in(*x);
  if (!event || !listens(*this, log_level::warning)) return;
  e.blocked->next_warning = now() + starvation_warning_interval_ms;
  const std::array fields{log_field{"event", event->type_name}};
  log(*this, log_level::warning,
      type_->is_interleaved(event)
          ? "a message has waited 10 s because the actor is at its limit of 1000 open turns; "
            "keep waiting callers in a reply_slot each, or spread them over more actors"
          : "a message has waited 10 s because interleaved turns were open all the time; list its "
            "event as interleaved too, or derive the actor from reentrant_actor",
      fields);
}

}  // namespace coppice::detail
