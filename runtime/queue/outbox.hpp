// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/any_argument.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/detail/outgoing.hpp>

#include <concepts>
#include <string>
#include <string_view>
#include <type_traits>

namespace coppice {

/// Sends a message through the transactional outbox, so that a durable actor changes its state and
/// tells others in one commit. See docs/concepts/outbox.md.
///
///     done on(const transfer& t) {
///       change().cents -= t.cents;
///       deliver(*this, accounts_, credit{t.to, t.cents});
///       return {};
///     }
///
/// The call stores `event` with the current turn, and delivers it after the commit, whatever fails
/// later. A durable actor, a queue in the store or a topic applies it exactly once, in order per
/// sender and receiver; a queue or a topic passes that order on for each `key` only. A queue on a
/// broker gets it at least once. The event needs a `name` and the reply `done`.
///
/// If the receiver's backlog is full or the event cannot be stored, the turn is rolled back when it
/// ends and its request fails. Throws `bad_result` if `to` is another kind of receiver.
template <class E, class... Rs, class State, class... Es>
void deliver(durable<State, Es...>& from, const ref<Rs...>& to, const E& event) {
  detail::check_accepts<ref<Rs...>, E>();
  constexpr bool replies_done = requires { requires std::same_as<typename E::reply, done>; };
  constexpr bool has_name = !detail::wire_name<E>().empty();
  static_assert(replies_done,
                "coppice: the sender of a delivered event gets no reply: give the event `using "
                "reply = coppice::done;`");
  static_assert(has_name || !replies_done,
                "coppice: a delivered event outlives this program: give it a `static constexpr "
                "std::string_view name`");
  if constexpr (replies_done && has_name) {
    detail::persister& sender = detail::durable_turns::persister_of(from);
    [[maybe_unused]] const auto tagged = detail::tag_if_deferred(sender, event);
    detail::deliver_encoded(sender, detail_ref::get(to), detail::encoded_event::of(event));
  }
}

/// Explains a call by an actor that is not durable.
template <bool IsDurable = false>
void deliver(detail::any_argument, detail::any_argument, detail::any_argument) {
  static_assert(IsDurable,
                "coppice: `deliver` needs a durable actor, a ref and an event, because it commits "
                "the event with that actor's state: in any other actor, ask a queue instead");
}

/// Explains a call without `*this`.
template <bool HasActor = false>
void deliver(detail::any_argument, detail::any_argument) {
  static_assert(HasActor,
                "coppice: `deliver` takes the durable actor first: write "
                "`deliver(*this, to, event)`");
}

/// The ref of the durable group, singleton, queue or topic with this id on the actor's node. Groups
/// that deliver to each other cannot both get the other's ref from the builder.
///
///     coppice::ref<refund> payers_ = coppice::find_group<refund>(*this, "payers");
///
/// Throws `bad_result` if no builder has added it yet, or if it does not accept one of `Es`.
template <class... Es>
ref<Es...> find_group(const actor_base& here, std::string_view id) {
  return detail_ref::make<ref<Es...>>(
      detail::find_receiver(here, id, {&detail::event_type_of<Es>...}).get());
}

/// The ref of the group that this durable actor belongs to.
template <class... Rs, class State, class... Es>
ref<Rs...> own_group(const durable<State, Es...>& here) {
  static_assert((detail::one_of<Rs, Es...> && ...),
                "coppice: this actor does not list an event that `own_group` names");
  return find_group<Rs...>(here, detail::cell_of::get(here).parent()->id());
}

}  // namespace coppice
