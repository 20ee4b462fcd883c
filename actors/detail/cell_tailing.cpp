// SPDX-License-Identifier: BSD-3-Clause
// Runs the handlers of an actor that `coppice tail` follows. A message's span holds its turn, which
// therefore lasts through awaits and the commit, until the message is answered or destroyed.
#include <coppice/actors/detail/cell_private.hpp>

#include <utility>

namespace coppice::detail {

void cell::add_tail(control_node& c) {
  if (state() == cell_state::ended) return;
  diagnostics().tails.add(std::exchange(static_cast<tail_node&>(c).tail, {}));
  screening_.fetch_or(tailed, std::memory_order_relaxed);
}

[[gnu::noinline]] void cell::call_tailed_handler(node* x) {
  tail_list& tails = diagnostics().tails;
  if (!tails.prune())
    screening_.fetch_and(static_cast<std::uint8_t>(~tailed), std::memory_order_relaxed);
  if (!x->type->counted()) return call_tailed_notice_handler(x);
  if (auto begun = tails.begin_turn(*this, *x->type->event)) {
    owned_span& span = static_cast<traced_node*>(x)->trace;
    if (!span) span = home().traces->stopwatch();
    begin_span(span, *this);  // may replace the span
    span->tailed = std::move(begun);
  }
  call_handler_in_span(x);
}

void cell::call_tailed_notice_handler(node* x) {
  tail_list& tails = diagnostics().tails;
  tails.begin_notice(*this, *x);
  call_handler_in_span(x);
  tail_list::open_notice* const open = tails.find_notice(x);
  if (!open || state() != cell_state::running) return;  // the exit decides the outcome
  turn* const unfinished = turn_of(x);
  if (!unfinished) return tails.end_notice(x);
  open->finish = std::exchange(unfinished->finish, [](turn& t) {
    tail_list& own = t.here->diagnostics().tails;
    const tail_list::open_notice* const found = own.find_notice(t.envelope);
    const auto finish = found ? found->finish : nullptr;
    own.end_notice(t.envelope);
    if (finish) finish(t);
  });
}

}  // namespace coppice::detail
