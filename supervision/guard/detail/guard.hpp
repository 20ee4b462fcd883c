// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/supervision/options.hpp>

#include <array>
#include <concepts>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

/// A guard: a proxy that retries and limits the requests to an actor. See `children::guard`.
namespace coppice::detail {

/// The operations that a guard needs on requests of one type.
struct guarded_type {
  request* (*copy)(const request& asked) noexcept;  ///< null: the event's copy threw
  cause_ptr (*why)(request& failed) noexcept;
  void (*succeed)(request& asked, request& answered) noexcept;  ///< passes on the reply
  bool (*idempotent)(const request& asked) noexcept;
};

/// An event declares idempotence either for its whole type (see `is_idempotent`), or per instance
/// with a const member function `idempotent`.
template <class E>
bool may_repeat(const E& event) {
  if constexpr (requires {
                  { event.idempotent() } -> std::convertible_to<bool>;
                })
    return event.idempotent();
  else return is_idempotent<E>();
}

template <request_event E>
struct guarded {
  static_assert(
      std::is_copy_constructible_v<E>,
      "coppice: a guard copies requests to retry them, so this event must be copy-constructible");

  using node_of = request_node<E>;
  static node_of& of(request& x) noexcept { return static_cast<node_of&>(x); }
  static const node_of& of(const request& x) noexcept { return static_cast<const node_of&>(x); }

  static constexpr guarded_type record{
      [](const request& asked) noexcept -> request* {
        try {
          return new node_of{E(of(asked).value)};
        } catch (...) {
          return nullptr;
        }
      },
      [](request& failed) noexcept { return std::move(of(failed).why); },
      [](request& asked, request& answered) noexcept {
        of(asked).succeed(std::move(of(answered).reply));
      },
      [](const request& asked) noexcept {
        try {
          return may_repeat(of(asked).value);
        } catch (...) {
          return false;
        }
      }};
};

/// Whether the reply in an answered request counts as a failure. Null: none does.
using reply_check = std::function<bool(const request& answered)>;

template <class F, class E>
concept checks_reply_of = request_event<E> && std::predicate<const F&, const typename E::reply&>;

template <class E, class F>
bool is_failed_reply_to(const request& answered, const F& is_failure) {
  if constexpr (checks_reply_of<F, E>)
    return answered.type->kind == node_kind::reply &&
           is_same_event(answered.type->event, event_type_of<E>) &&
           is_failure(static_cast<const request_node<E>&>(answered).reply);
  else return false;
}

template <class... Es, class F>
reply_check check_replies(F is_failure) {
  static_assert((checks_reply_of<F, Es> || ...),
                "coppice: a guard's third argument takes one of the target's replies by const "
                "reference, and returns whether it counts as a failure");
  return [is_failure = std::move(is_failure)](const request& answered) {
    return (is_failed_reply_to<Es>(answered, is_failure) || ...);
  };
}

class guard final : public actor_base {
 public:
  static constexpr bool is_coppice_actor = true;
  template <template <class...> class List>
  using events = List<>;

  guard(const ref<>& to, const guard_options& spec, const reply_check& is_failure);
  ~guard();

  /// Waits for the attempts in flight, and fails the other requests at once.
  task<> stopping(const exit_reason& why);

  /// Forwards a one-way event to the target.
  dispatch_result pass_on(node* x) noexcept;
  /// Takes over the current request, to send it to the target.
  dispatch_result take(const guarded_type& type);

 private:
  class dispatcher;
  const std::unique_ptr<dispatcher> dispatcher_;
};

/// The events that a guard for a `ref<Es...>` accepts.
template <class... Es>
struct guard_events {
  template <class E>
  static constexpr const guarded_type* type_of() {
    if constexpr (request_event<E>) return &guarded<E>::record;
    else return nullptr;
  }
  static dispatch_result dispatch(void* object, node* x, cell&) {
    auto& self = *static_cast<guard*>(object);
    if (x->type->kind == node_kind::event) return self.pass_on(x);
    const guarded_type* type = nullptr;
    if (x->type->kind == node_kind::request)
      (void)((is_same_event(x->type->event, event_type_of<Es>) && (type = type_of<Es>())) || ...);
    return type ? self.take(*type) : dispatch_result::unknown;
  }
  static constexpr std::array<const event_type*, sizeof...(Es)> table{&event_type_of<Es>...};
};

template <class... Es>
constexpr actor_type describe_guard(bool guards_keys) {
  actor_type t = actor_type_of<guard>;
  t.dispatch = &guard_events<Es...>::dispatch;
  t.events = guard_events<Es...>::table;
  t.forwards = true;
  t.guards_keys = guards_keys;
  t.is_interleaved = [](const event_type*) noexcept { return true; };  // no handler suspends
  return t;
}
template <class... Es>
inline constexpr std::array<actor_type, 2> guard_types{describe_guard<Es...>(false),
                                                       describe_guard<Es...>(true)};

template <class... Es>
const actor_type& guard_type_for(const ref<Es...>& to) noexcept {
  const cell* const target = detail_ref::get(to);
  return guard_types<Es...>[target && (target->type().keyed || target->type().guards_keys)];
}

}  // namespace coppice::detail
