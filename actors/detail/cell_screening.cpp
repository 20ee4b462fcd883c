// SPDX-License-Identifier: BSD-3-Clause
// Which message a cell is running, and the refusal of messages and starts that have crashed.
#include <coppice/actors/detail/cell_private.hpp>

namespace coppice::detail {

running_message before_move(const node& x) {
  running_message now =
      message_scope::current ? *message_scope::current : running_message{x.type->event, &x};
  if (weight_of(x) == 0) now.known_hash = now.hash();
  now.envelope = nullptr;
  return now;
}

std::optional<error> refusal_on_arrival(const cell& receiver, running_message& x) {
  const auto screens_itself = receiver.type().screens_itself;
  if (!screens_itself || !screens_itself(x.event))
    return receiver.home().screen->refusal_of(receiver, x);
  x.known_hash = x.hash();  // for the turn's continuations
  return std::nullopt;
}

void refuse_screened(const cell& receiver, node* x, const error& why) noexcept {
  if (!has_caller(*x)) {
    receiver.home().dead(dead_letter_reason::parked, *x, &receiver);
    return destroy(x);
  }
  auto* const asked = static_cast<request*>(x);
  if (asked->stage == request_stage::begun) asked->stage = request_stage::waiting;
  last_delivery = last_work_for_delivery = {};
  asked->note_error(why);
  answer_failed(asked, why.code(), why.why());
}

running_message cell::current_message() const noexcept {
  if (message_scope::current) return *message_scope::current;
  if (turn_ && turn_->message.event) return turn_->message;
  const node* const x = current_envelope();
  return x && x->type->counted() ? running_message{x->type->event, x} : running_message{};
}

void cell::call_screened_handler(traced_node* x) {
  if (!has_caller(*x)) return screen_one_way(x);
  running_message message{x->type->event, x};
  if (const std::optional<error> why = refusal_on_arrival(*this, message))
    return refuse_screened(*this, x, *why);
  call_admitted_handler(x, message);
}

/// The screen is not asked again, because it may have admitted `x` as its only trial.
void cell::call_admitted_handler(node* x, running_message message) {
  if (!x->type->counted() && not_for_us(x)) return;
  screening_.fetch_and(static_cast<std::uint8_t>(~(stalls | overruns)), std::memory_order_relaxed);
  message.envelope = x;  // a periodic timer delivers a copy
  const message_scope scope{message};
  if (span_of(*x)) call_traced_handler(static_cast<traced_node*>(x));
  else call_uncounted_handler(x);
}

bool cell::is_start_refused() {
  const std::optional<error> why = home().screen->refusal_of_start(*this, true);
  if (!why) return false;
  more().was_start_refused = true;
  remove_requests([this, &refusal = *why](request* r, const arrival_node*, std::uint32_t) {
    if (r->one_way) return false;
    refuse_screened(*this, r, refusal);
    return true;
  });
  finish_incarnation(exit_reason{exit_reason::kind::start_failed, why->why()});
  return true;
}

}  // namespace coppice::detail
