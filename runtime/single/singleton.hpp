// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Cluster singletons.

#include <coppice/actors/detail/construction.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/single/detail/lease_holder.hpp>
#include <coppice/runtime/single/detail/lease_manager.hpp>
#include <coppice/supervision/children.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>

namespace coppice {

namespace detail {

/// The term of the singleton that this thread is constructing.
std::uint64_t& term_under_construction() noexcept;

}  // namespace detail

/// The base class of a cluster singleton that needs its fencing token. A singleton is one actor in
/// the whole cluster; one that needs no token can be a plain actor. See `children::singleton`.
///
///     class nightly : public coppice::singleton_actor<tick> {
///      public:
///       void on(const tick&) { send(bills_, charge_all{today(), fencing_token(*this)}); }
///     };
///     top.singleton<nightly>("nightly", bills);
///
/// Two instances never start handling an event at the same time. However, a paused instance may
/// still finish a side effect after its successor has started: a machine that was suspended inside
/// a handler completes its system call on resume, before any thread checks a clock.
template <class... Es>
class singleton_actor : public actor<Es...> {
 protected:
  singleton_actor() : term_(detail::term_under_construction()) {}

 private:
  template <class... Others>
  friend std::uint64_t fencing_token(const singleton_actor<Others...>& self) noexcept;

  const std::uint64_t term_;
};

/// A number that increases with each instance that replaces another. Send it with each side effect,
/// and have the receiver reject a token lower than one it has seen.
template <class... Es>
std::uint64_t fencing_token(const singleton_actor<Es...>& self) noexcept {
  return self.term_;
}

namespace detail {

template <class... Es>
void as_singleton_actor(const singleton_actor<Es...>*);
template <class T>
concept has_term = requires(const T* object) { detail::as_singleton_actor(object); };

/// Rejects an event that arrived after the lease expired. A request is then retried elsewhere.
dispatch_result refuse_late(node* x, cell& here);

/// Wraps a plain actor: constructs it once the node holds the lease, and dispatches events to it
/// only while the lease is valid.
template <class T, class... As>
class leased_actor final : public lease_holder {
 public:
  explicit leased_actor(const As&... as) : arguments_(as...) {}
  ~leased_actor() {
    enter();  // a destructor that begins within the lease must also end within it
    if (made_) actor_type_of<T>.destroy(&place_);
  }

  static constexpr actor_type describe() {
    actor_type t = actor_type_of<T>;
    t.size = sizeof(leased_actor);
    t.align = alignof(leased_actor);
    t.destroy = [](void* object) noexcept { static_cast<leased_actor*>(object)->~leased_actor(); };
    t.dispatch = [](void* object, node* x, cell& here) {
      auto& self = *static_cast<leased_actor*>(object);
      if (!self.enter()) return refuse_late(x, here);
      return actor_type_of<T>.dispatch(&self.place_, x, here);
    };
    t.started = [](void* object, cell& here) {
      log_class_warnings<T>(here);
      here.begin_phase(static_cast<leased_actor*>(object)->start().release(), turn_kind::started);
    };
    // With UBSan, g++ cannot compare a function's address in a constant expression.
    if constexpr (is_stopped_by_hook)
      t.stopping = [](void* object, cell& here, const exit_reason& why) {
        auto& self = *static_cast<leased_actor*>(object);
        if (self.made_ && self.enter()) actor_type_of<T>.stopping(&self.place_, here, why);
      };
    return t;
  }

 private:
  static constexpr bool is_stopped_by_hook = requires(T& object, const exit_reason& why) {
    object.stopping(why);
  } || requires { typename T::durable_turns; };

  task<> start() {
    auto acquired = acquire(has_term<T>);
    const std::uint64_t term = co_await acquired;
    {
      const construction here{*cell_};
      term_under_construction() = term;
      std::apply([this](const As&... as) { ::new (static_cast<void*>(&place_)) T(as...); },
                 arguments_);
    }
    made_ = true;
    T& object = *std::launder(reinterpret_cast<T*>(&place_));
    if constexpr (in_memory_actor<T>) {
      auto own = T::memory_turns::start(object);
      co_await own;
    } else if constexpr (requires { object.started(); }) {
      if constexpr (is_task<decltype(object.started())>) {
        auto own = object.started();
        co_await own;
      } else {
        object.started();
      }
    }
  }

  std::tuple<As...> arguments_;
  bool made_ = false;
  alignas(T) std::byte place_[sizeof(T)];
};

/// A keyed group with one key, whose actor is always on.
template <class T, class... As>
class single_group final : public keyed_group {
  static constexpr bool is_durable = requires { typename T::durable_turns; };

 public:
  static constexpr bool is_alone = true, has_inbox = is_durable;
  struct actor_class {
    static constexpr std::uint32_t always = 1;
    template <class E>
      requires(keyed_event<E> || !wire_name<E>().empty())
    static std::string key_for(keyed_group&, const E&, const call_mark*) {
      return "0";
    }
  };

  single_group(const keyed_setup& setup, argument_list<As...> arguments)
      : keyed_group(
            setup, is_durable, &make, [](cell&) {}, timer_codecs_of<T>(), memory_class_of<T>()),
        arguments_(std::move(arguments)) {}

  static group_options fitted(const cell& parent, group_options spec) {
    spec.capacity = 1;
    if constexpr (is_durable) T::durable_turns::template check<T>(parent, spec);
    else if (!lease_manager_of(parent) && has_term<T>) store_for_terms(parent);
    spec.child.start_deadline = std::chrono::hours{24};  // it waits for the store or the lease
    return spec;
  }

 private:
  static void make(keyed_group& group, const std::string& key) {
    auto& self = static_cast<single_group&>(group);
    if constexpr (is_durable) {
      using made_by = typename T::durable_turns::template factory<T, As...>;
      made_by with_place{T::durable_turns::place_of(*self.cell_, key, false), {self.arguments_}};
      self.start_keyed(key, actor_type_of<T>, {&made_by::record, &with_place});
    } else {
      static constexpr actor_type type = leased_actor<T, As...>::describe();
      if constexpr (in_memory_actor<T>) {
        self.template start_in_memory<T, leased_actor<T, As...>>(key, type, self.arguments_);
      } else {
        factory<leased_actor<T, As...>, As...> plain{self.arguments_};
        self.start_keyed(key, type, {&factory_type_of<leased_actor<T, As...>, As...>, &plain});
      }
    }
  }

  argument_list<As...> arguments_;
};

}  // namespace detail
}  // namespace coppice
