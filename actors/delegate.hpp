// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Forwarding a request to another actor, and reading a request's deadline.

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/cell_of.hpp>

#include <chrono>
#include <concepts>
#include <utility>

namespace coppice {

namespace detail {

/// Passes the reply to a delegated request on to the original caller, and then deletes itself.
class delegation : public answer_sink, public pool_allocated {
 public:
  /// The span that the new request's is a child of. May be null.
  static trace_span* span_for(const request& original) noexcept;

  virtual ~delegation();
  void send(cell& from, cell* to, request* x, const request& original) noexcept;
  void answered(request* x) noexcept final;

 private:
  virtual void pass_on(request& reply) noexcept = 0;

  bool is_for_child_ = false;  ///< the receiver is an owned child
};

template <class E>
class delegation_of final : public delegation {
 public:
  explicit delegation_of(reply_slot<typename E::reply> slot) noexcept : slot_(std::move(slot)) {}

 private:
  void pass_on(request& reply) noexcept override {
    auto& x = static_cast<request_node<E>&>(reply);
    if (!x.failed()) return slot_.answer(std::move(x.reply));
    // `slot_.answer` would record the error a second time.
    request* const original = detail_slot::take(slot_);
    original->delegated_stage = x.final_stage();
    answer_failed(original, x.status, std::move(x.why));
  }

  reply_slot<typename E::reply> slot_;
};

/// As `actor_base::send`. `to` may be null.
void send_from(const cell& from, cell* to, node* x) noexcept;
std::chrono::milliseconds time_left_for(const cell& here, const request* x) noexcept;

}  // namespace detail

/// Forwards a request to another actor, which replies in place of `from`.
///
///     void on(const lookup& l, coppice::reply_slot<entry> slot) {
///       coppice::delegate(*this, shard_of(l), l, std::move(slot));
///     }
///
/// It sends `event` with the deadline, the trace and the call chain of the slot's request. The
/// reply goes straight to that request's caller, even if `from` has ended. An error counts as
/// returned by the handler of `from`, but a refusal by the receiver uses no attempt of a queue.
/// A durable receiver applies the request once, even if a queue or a durable caller repeats it.
/// With a false slot, this is a `send`.
///
/// Only `from` itself may call this. If it is isolated, the caller gets `invalid`.
template <std::derived_from<actor_base> Actor, class E, class... Es>
void delegate(Actor& from, const ref<Es...>& to, E event, reply_slot<typename E::reply> slot) {
  static_assert(
      !requires { typename Actor::durable_turns; },
      "coppice: a durable actor cannot delegate, because the reply would not wait for its commit: "
      "await an ask with time_left, and return the reply");
  detail::check_accepts<ref<Es...>, E>();
  detail::cell& here = detail::cell_of::get(from);
  const detail::request* const original = detail_slot::peek(slot);
  if (!original)
    return detail::send_from(here, detail_ref::get(to),
                             new detail::event_node<E>(std::move(event)));
  const detail::trace_scope scope{detail::delegation::span_for(*original)};
  auto* const x = new detail::request_node<E>(std::move(event));
  (new detail::delegation_of<E>{std::move(slot)})->send(here, detail_ref::get(to), x, *original);
}

/// The time until the deadline of the running handler's request, from zero to `at_most`. For a
/// delivery, that is the attempt's deadline. Without a request, as in a one-way handler or a `then`
/// continuation, it is `at_most`.
std::chrono::milliseconds time_left(const actor_base& here, std::chrono::milliseconds at_most);

/// The time until the slot's deadline. Zero: it has passed, or the slot is false.
template <class R>
std::chrono::milliseconds time_left(const actor_base& here, const reply_slot<R>& slot) {
  return detail::time_left_for(detail::cell_of::get(here), detail_slot::peek(slot));
}

}  // namespace coppice
