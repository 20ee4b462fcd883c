// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/actors/codec/ref_codec.hpp>
#include <coppice/supervision/groups/detail/memory_keeper.hpp>

#include <cstddef>
#include <memory>
#include <type_traits>
#include <utility>

/// The typed part of an `in_memory` actor.
namespace coppice {

template <class State, class... Es>
class in_memory;

namespace detail {

/// The compiler prints `Member`, and with it the member's name.
template <auto Member, class Type>
consteval bool checked_member() {
  static_assert(encodable<Type>,
                "coppice: this member of an in_memory actor's state cannot be encoded: change its "
                "type as the next error says, or keep it in the actor's class");
  return checked_to_travel<Type>();
}
template <class State, class... Types, std::size_t... Index>
consteval bool checked_members(types<Types...>, std::index_sequence<Index...>) {
  return (checked_member<address_of_field<Index, State>(), Types>() && ...);
}
template <class State>
consteval bool checked_members() {
  if constexpr (encodable<State> || own_obstacle<State>() != obstacle::none)
    return checked_to_travel<State>();
  else
    return checked_members<State>(field_types<State>{},
                                  std::make_index_sequence<field_count<State>>{});
}

template <class E>
consteval bool checked_timer_event() {
  static_assert(!wire_name<E>().empty() && std::is_copy_constructible_v<E>,
                "coppice: the timers of an in_memory actor travel with its state, so their events "
                "must be copyable and need a name: add `static constexpr std::string_view name = "
                "\"...\";`");
  return true;
}

struct memory_turns {
  template <class State, class... Es>
  static const memory_class* class_of(const in_memory<State, Es...>*) {
    static constexpr memory_class made{
        &state_type_of<State>,
        &declared_keys<Es...>::all,
        [](void* x) { return codec_for(*static_cast<State*>(x), false); },
        [](void* from) -> std::shared_ptr<void> {
          return from ? std::make_shared<State>(std::move(*static_cast<State*>(from)))
                      : std::make_shared<State>();
        },
        [](void* to, void* from) {
          *static_cast<State*>(to) = std::move(*static_cast<State*>(from));
        },
        timer_codecs<Es...>::all};
    return &made;
  }

  /// As `detail::factory`, with the place. `Made` is the actor, or wraps it.
  template <class Made, class... As>
  struct factory {
    std::shared_ptr<state_place> place;
    detail::factory<Made, As...> own;

    static void construct(const void* self, void* where) {
      const auto& x = *static_cast<const factory*>(self);
      detail::factory<Made, As...>::construct(&x.own, where);
    }
    static void move(void* from, void* to) noexcept {
      ::new (to) factory(std::move(*static_cast<factory*>(from)));
    }
    static void destroy(void* self) noexcept { static_cast<factory*>(self)->~factory(); }
    static state_place* place_in(const void* self) noexcept {
      return static_cast<const factory*>(self)->place.get();
    }
    static const factory_type record;
  };

  template <class T>
  static constexpr void install(actor_type& t) {
    t.started = [](void* object, cell& here) {
      here.begin_phase(start(*static_cast<T*>(object)).release(), turn_kind::started);
    };
  }
  template <class T>
  static task<> start(T& object) {
    memory_keeper& keeper = keeper_of(object);
    if (!keeper.take_state()) {
      auto waiting = keeper.await_state();
      co_await waiting;
    }
    if constexpr (requires { object.started(); }) {
      if constexpr (is_task<decltype(object.started())>) {
        auto own = object.started();
        co_await own;
      } else {
        object.started();
      }
    }
    keeper.restore_timers();
  }

 private:
  template <class State, class... Es>
  static memory_keeper& keeper_of(in_memory<State, Es...>& actor) noexcept {
    return actor.keeper_;
  }
};

template <class Made, class... As>
constinit const factory_type memory_turns::factory<Made, As...>::record{.size = sizeof(factory),
                                                                        .align = alignof(factory),
                                                                        .construct = &construct,
                                                                        .move = &move,
                                                                        .destroy = &destroy,
                                                                        .place = &place_in};

}  // namespace detail
}  // namespace coppice
