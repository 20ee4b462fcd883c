// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/supervision/spec.hpp>

#include <array>
#include <concepts>
#include <memory>
#include <type_traits>
#include <utility>

/// A guard: what stands before an actor and asks it again, see `children::guard`.
namespace coppice::detail {

/// What a guard has to do with the requests of one type.
struct guarded_type {
  request* (*copy)(const request& asked) noexcept;  ///< with the same event; null: it has thrown
  cause_ptr (*why)(request& failed) noexcept;
  void (*succeed)(request& asked, request& answered) noexcept;  ///< hands on the reply
  bool (*idempotent)(const request& asked) noexcept;
};

/// An event may say it for all of its kind, as in `is_idempotent`, or each for itself: by a const
/// member function of that name.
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
  static_assert(std::is_copy_constructible_v<E>,
                "coppice: a guard copies an event to ask it again; this one cannot be copied");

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

class guard final : public actor_base {
 public:
  static constexpr bool is_coppice_actor = true;
  template <template <class...> class List>
  using events = List<>;

  guard(const ref<>& to, const guard_spec& spec);
  ~guard();

  /// Those that are being tried are waited for, the others are told at once.
  task<> stopping(const exit_reason& why);

  /// Passes on an event of the actor behind it.
  dispatch_result pass_on(node* x) noexcept;
  /// Asks it what is in hand.
  dispatch_result take(const guarded_type& type);

 private:
  class desk;
  const std::unique_ptr<desk> desk_;
};

/// The events of a guard before a `ref<Es...>`.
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
      (void)((x->type->event == &event_type_of<Es> && (type = type_of<Es>())) || ...);
    return type ? self.take(*type) : dispatch_result::unknown;
  }
  static constexpr std::array<const event_type*, sizeof...(Es)> table{&event_type_of<Es>...};
};

template <class... Es>
constexpr actor_type describe_guard() {
  actor_type t = actor_type_of<guard>;
  t.dispatch = &guard_events<Es...>::dispatch;
  t.events = guard_events<Es...>::table;
  t.forwards = true;
  t.is_interleaved = [](const event_type*) noexcept { return true; };  // it waits in no handler
  return t;
}
template <class... Es>
inline constexpr actor_type guard_type_of = describe_guard<Es...>();

}  // namespace coppice::detail
