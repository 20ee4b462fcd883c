// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/any_argument.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/detail/activity_calls.hpp>

#include <string_view>
#include <type_traits>
#include <utility>

namespace coppice {

/// The address of the activities that `children::activity` has added. Cheap to copy, and valid on
/// its own node only, so it cannot be stored or sent to another node.
template <class E>
class activity_ref {
 public:
  activity_ref() noexcept = default;
  explicit operator bool() const noexcept { return static_cast<bool>(partitions_); }

 private:
  friend struct detail::activity_builder<E>;
  explicit activity_ref(detail::cell_ptr partitions) noexcept
      : partitions_(std::move(partitions)) {}

  detail::cell_ptr partitions_;
};

/// The end of an activity, for the actor that has started it. Only the runtime can send it. Its
/// handler returns `done`.
template <class E>
struct activity_result {
  E request;  ///< with the idempotency key that the runtime has filled in
  /// The worker's reply, or the last failure once the attempts or the time to live have run out.
  /// Unless that is `not_executed()`, an attempt may have taken effect, or may still do so.
  result<detail::reply_of<E>> outcome = error{errc::unanswered};

  using reply = done;
  using runtime_only = void;
};

namespace detail {

/// The body of `children::activity`, and the runtime's way into an `activity_ref`.
template <class E>
struct activity_builder {
  static activity_ref<E> add(children& to, const queue_options& spec, const ref<>& worker) {
    if constexpr (checked_activity<E>())
      return activity_ref<E>{add_activity(to, spec, worker, activity_type_of<E>())};
    else return {};
  }
  static activity_ref<E> find(const actor_base& here, std::string_view id) {
    return activity_ref<E>{find_activity_partitions(here, id, event_type_of<E>)};
  }
  static cell* partitions_of(const activity_ref<E>& x) noexcept { return x.partitions_.get(); }
};

template <activity_event E>
struct stored_form<activity_result<E>> {
  using type = stored_result<E>;
};

/// Turns a stored result into the event that its actor handles.
struct result_handler {
  template <class T, class E>
  auto run(T& object, const stored_result<E>& stored) const {
    if constexpr (is_task<decltype(object.on(unpack(stored)))>) {
      return await_handler(object, stored);
    } else {
      persister& caller = durable_turns::persister_of(object);
      const auto same = check_caller(caller, stored.generation);
      return same ? result<done>{object.on(unpack(stored))} : result<done>{same.error()};
    }
  }

 private:
  template <class E>
  static activity_result<E> unpack(const stored_result<E>& stored) {
    if (stored.value) return {stored.request, *stored.value};
    return {stored.request, stored.failure.as_error()};
  }

  template <class T, class E>
  task<result<done>> await_handler(T& object, const stored_result<E>& stored) const {
    persister& caller = durable_turns::persister_of(object);
    const auto same = check_caller(caller, stored.generation);
    if (!same) co_return same.error();
    caller.forbid_save();  // after a crash, the committed part would run again
    const activity_result<E> event = unpack(stored);
    auto handling = object.on(event);
    auto returned = co_await handling;
    co_return result<done>{std::move(returned)};
  }
};

template <class E>
struct handler_wrapper<stored_result<E>> {
  static constexpr result_handler one{};
  template <class T>
  static constexpr bool may_fail = returns_errors<T, activity_result<E>>;
};

}  // namespace detail

/// Starts an activity: a durable request whose reply comes back as an event. It lets a durable
/// actor call an outside service, and keep serving meanwhile. See docs/concepts/activities.md.
///
///     activity_ref<charge> payments = top.activity<charge>("payments", cashiers);
///
///     class order : public durable<order_state, place, activity_result<charge>> {
///       done on(const place& p) {
///         start_activity(*this, payments_, charge{.card = p.card});
///         return {};
///       }
///       done on(const activity_result<charge>& r) {
///         change().is_paid = r.outcome && r.outcome->is_accepted;
///         return {};
///       }
///     };
///
/// The call stores `request` with the current turn. After the commit, the activity's worker gets
/// it, with retries, and `from` gets exactly one `activity_result<E>`. The activities of one actor
/// on one ref run one after the other. An empty `idempotency_key` is filled with one that all
/// attempts share. The event needs a `name` and a `reply`.
///
/// If a backlog is full or the request cannot be stored, the turn is rolled back when it ends and
/// its own request fails. Throws `bad_result` if `to` is empty.
template <class E, class State, class... Es>
void start_activity(durable<State, Es...>& from, const activity_ref<E>& to,
                    std::type_identity_t<E> request) {
  static_assert(detail::one_of<activity_result<E>, Es...>,
                "coppice: an actor that starts an activity must handle its result: list "
                "`activity_result<E>` among its events, and add `done on(const "
                "activity_result<E>&)`");
  if constexpr (detail::checked_activity<E>()) {
    detail::persister& caller = detail::durable_turns::persister_of(from);
    detail::fill_idempotency_key(caller, request);
    [[maybe_unused]] const auto tagged = detail::tag_if_deferred(caller, request);
    detail::start_encoded(caller, detail::activity_builder<E>::partitions_of(to),
                          detail::encoded_event::of(request));
  }
}

/// Explains a call without `*this`.
template <bool HasActor = false>
void start_activity(detail::any_argument, detail::any_argument) {
  static_assert(HasActor,
                "coppice: `start_activity` takes the durable actor first: write "
                "`start_activity(*this, activity, request)`");
}

/// The activity with this id on the actor's node, for an actor that is built before it. Throws
/// `bad_result` if no builder has added it yet, or if it has another event.
template <class E>
activity_ref<E> find_activity(const actor_base& here, std::string_view id) {
  return detail::activity_builder<E>::find(here, id);
}

}  // namespace coppice
