// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/runtime/durable/detail/persister.hpp>
#include <coppice/supervision/children.hpp>

#include <chrono>
#include <concepts>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

/// An actor whose state survives its process. A handler may run more than once, which repeats its
/// requests and its direct side effects (writing a file, sending mail). Include an identifier in
/// each such request, so that the receiver can detect duplicates.
///
///     struct total { int visits = 0; };
///     struct visit {
///       std::string page;
///       static constexpr auto key = &visit::page;      // each page has an actor of its own
///       using reply = total;
///     };
///     class page : public coppice::durable<total, visit> {
///      public:
///       total on(const visit&) { ++change().visits; return state(); }
///     };
///     ...
///     coppice::ref<visit> pages = site.keyed<page>("pages");
///
/// A turn is one event with all that its handler waits for. Its changes are committed whole or not
/// at all, and its reply and sends leave after the commit. A handler that throws changes nothing.
///
/// Sends are not stored: if the process is killed after the commit, they are lost. For a message
/// that must arrive see "Messages that must arrive" in docs/concepts/state.md.
namespace coppice {

/// A request sent by a durable actor. Await it or call `then`, as with any other ask.
template <class E>
class [[nodiscard]] durable_ask {
 public:
  using reply = detail::reply_of<E>;

  auto make_awaiter() noexcept { return asked_.make_awaiter(); }

  /// Changes made by `f` are committed as a separate turn, or with the turn that is suspended when
  /// `f` runs.
  template <class F>
  void then(F f) && {
    std::move(asked_).then([by = by_, f = std::move(f)](result<reply> answer) mutable {
      if (by->in_turn()) return f(std::move(answer));
      by->begin(false);
      f(std::move(answer));
      by->end(nullptr);
    });
  }

 private:
  template <class State, class... Es>
  friend class durable;
  durable_ask(detail::persister& by, detail::cell* to, E&& event, std::int64_t ms)
      : by_(&by), asked_(detail_asked::make<E>(by, to, std::move(event), ms)) {}

  detail::persister* by_;
  asked<E> asked_;
};

namespace detail {

struct durable_turns;
template <request_event E>
class partition_actor;

template <class E>
inline constexpr bool is_interleaved_event = bare<E>::interleaved;

/// A request allows a stale read, of the committed state, by declaring
/// `static constexpr bool may_be_old = true;`.
template <class E>
consteval bool may_be_old() {
  if constexpr (requires {
                  { *&E::may_be_old } -> std::convertible_to<bool>;
                })
    return E::may_be_old;
  else return false;
}

template <class State>
state_codec codec_for(State& state, bool allows_stale_reads) {
  return {&state,
          [](const void* x, writer& to) { detail::encode(to, *static_cast<const State*>(x)); },
          [](void* x, reader& from) { return detail::decode(from, *static_cast<State*>(x)); },
          schema_of<State>(), allows_stale_reads};
}

}  // namespace detail

template <class State, class... Es>
class durable : public actor<Es...> {
  static_assert(std::is_default_constructible_v<State> && std::is_aggregate_v<State>,
                "coppice: a durable actor's state must be a default-constructible aggregate");
  static_assert(
      !(detail::is_interleaved_event<Es> || ...),
      "coppice: a durable actor handles one event at a time, so its events cannot be interleaved");

 public:
  using durable_turns = detail::durable_turns;

 protected:
  using milliseconds = actor_base::milliseconds;

  durable() : keeper_(*this->cell_, detail::codec_for(state_, (detail::may_be_old<Es>() || ...))) {}

  const State& state() const noexcept { return state_; }
  /// Returns the state for modification. The reference is valid until the turn ends, even after a
  /// `co_await` or `save_so_far`.
  State& change() {
    keeper_.lend();
    return state_;
  }
  /// Resets the state to its default value and deletes its record.
  void erase() {
    keeper_.erase();
    state_ = State{};
    keeper_.watch_state();
  }
  /// Commits the changes so far and releases the sends, even if the rest of the handler fails.
  /// After a failure, the event is handled again from the start, with the saved state.
  ///
  ///     auto saved = save_so_far();
  ///     co_await saved;
  task<> save_so_far() { return keeper_.save(); }
  /// This actor's key in its group.
  const std::string& key() const noexcept { return keeper_.key(); }

  /// For `send`, `offer` and `ask` see `actor_base`. A send is released when its turn is committed.
  /// A request is released when all earlier turns are committed.
  template <class E, class... Rs>
  void send(const ref<Rs...>& to, E event) {
    detail::check_accepts<ref<Rs...>, E>();
    if (!keeper_.in_turn()) return actor_base::send(to, std::move(event));
    if (detail::cell* x = detail_ref::get(to))
      keeper_.defer(new detail::deferred_send{detail::cell_ptr{x},
                                              new detail::event_node<E>(std::move(event))});
    else actor_base::send(to, std::move(event));
  }
  /// Not available: whether the mailbox has room is unknown until the turn ends.
  template <class E, class... Rs>
  void offer(const ref<Rs...>&, E) {
    static_assert(!std::is_class_v<E>,
                  "coppice: a durable actor cannot use offer, because its messages are sent only "
                  "after the turn is committed: use send or ask");
  }
  template <class E, class... Rs>
  durable_ask<E> ask(const ref<Rs...>& to, E event, milliseconds deadline) {
    detail::check_accepts<ref<Rs...>, E>();
    return durable_ask<E>{keeper_, detail_ref::get(to), std::move(event), deadline.count()};
  }

 private:
  friend struct detail::durable_turns;
  template <detail::request_event E>
  friend class detail::partition_actor;

  /// Runs `f` on the committed state.
  template <class F>
  void with_confirmed(const F& f) {
    struct exchanged {
      explicit exchanged(durable& x) : of(x), newer(std::exchange(x.state_, State{})) {}
      exchanged(const exchanged&) = delete;
      exchanged& operator=(const exchanged&) = delete;
      ~exchanged() { of.state_ = std::move(newer); }
      durable& of;
      State newer;
    };
    if (keeper_.is_committed()) return f();
    const exchanged meanwhile{*this};
    keeper_.load_committed();
    f();
  }

  State state_{};
  detail::persister keeper_;
};

namespace detail {

/// How the turns of a durable actor run; see `handle` and `describe` in actor.hpp.
struct durable_turns {
  /// Registers a group of `T`. Throws unless there is a store.
  template <class T>
  static void check(const cell& parent, const group_spec& spec) {
    check(parent, spec,
          is_queue_partition<T> ? nullptr : &state_schema(static_cast<const T*>(nullptr)));
  }
  /// `keyed`: the actor gets the events of one key only.
  static std::shared_ptr<durable_place> place_of(const cell& group, const std::string& key,
                                                 bool keyed);

  /// As `detail::factory`, with the place.
  template <class T, class... As>
  struct factory {
    std::shared_ptr<durable_place> place;
    detail::factory<T, As...> own;

    static void construct(const void* self, void* where) {
      const auto& x = *static_cast<const factory*>(self);
      const place_of_new here{x.place};
      detail::factory<T, As...>::construct(&x.own, where);
    }
    static void move(void* from, void* to) noexcept {
      ::new (to) factory(std::move(*static_cast<factory*>(from)));
    }
    static void destroy(void* self) noexcept { static_cast<factory*>(self)->~factory(); }
    static void return_events(const void* self, cell& here, bool final) noexcept {
      static_cast<const factory*>(self)->place->return_events(here, final);
    }
    static const factory_type record;
  };

  template <class T>
  static constexpr void install(actor_type& t) {
    t.started = &started<T>;
    t.stopping = &stopping<T>;
  }

  template <class T, class E>
  static dispatch_result handle(T& object, node* x, const E& event, bool asked_for, cell& here) {
    static_assert(
        requires { object.on(event); },
        "coppice: a durable actor needs a public `on(const E&)` for each event, which replies with "
        "its return value, because the event may be handled again");
    using returned = decltype(object.on(event));
    persister& k = object.keeper_;
    if (!k.is_readable()) [[unlikely]]
      return k.refuse_unreadable(x);
    if constexpr (may_be_old<E>()) {
      static_assert(request_event<E> && !is_task<returned>,
                    "coppice: an event with `may_be_old` must be a request, and its handler must "
                    "not be a coroutine");
      object.with_confirmed([&] {
        auto outcome = object.on(event);
        if (!asked_for) return;
        here.detach_in_hand();
        answer_with<E>(static_cast<request_node<E>*>(x), std::move(outcome));
      });
      return asked_for ? dispatch_result::kept : dispatch_result::done;
    }
    if (asked_for && k.intercept(static_cast<request*>(x))) return dispatch_result::kept;
    k.begin(is_task<returned>);
    if constexpr (is_task<returned>) {
      auto t = object.on(event);
      return here.begin_turn(t.release(), x, &finish<T, E, typename task_value<returned>::type>);
    } else if constexpr (std::is_void_v<returned>) {
      object.on(event);
      return end(k, x, here);
    } else {
      auto outcome = object.on(event);
      if constexpr (std::is_same_v<returned, result<done>>)
        if (!asked_for && !outcome) k.count_refused_send(*x, outcome.error());
      if (!asked_for) return end(k, x, here);
      here.detach_in_hand();
      k.end(new deferred_reply<E>{static_cast<request_node<E>*>(x), std::move(outcome)});
      return dispatch_result::kept;
    }
  }

 private:
  static void check(const cell& parent, const group_spec& spec, const schema* of_state);
  template <class State, class... Es>
  static const schema& state_schema(const durable<State, Es...>*) {
    return schema_of<State>();
  }

  /// Ends the turn of an event that needs no reply. A notice is addressed to one incarnation, so it
  /// is never replayed.
  static dispatch_result end(persister& k, node* x, cell& here) {
    if (!k.has_effects() || !x->type->counted()) {
      k.end(nullptr);
      return dispatch_result::done;
    }
    here.detach_in_hand();
    k.end(new deferred_event{here.home(), x});
    return dispatch_result::kept;
  }

  template <class T, class E, class R>
  static void finish(turn& t) {
    persister& k = static_cast<T*>(t.here->object())->keeper_;
    node* const x = std::exchange(t.envelope, nullptr);
    if constexpr (!std::is_void_v<R>) {
      if (x && x->type->kind == node_kind::request)
        return k.end(
            new deferred_reply<E>{static_cast<request_node<E>*>(x), task<R>::take(*t.root)});
    }
    if (x && x->type->counted()) return k.end(new deferred_event{t.here->home(), x});
    if (x) destroy(x);
    k.end(nullptr);
  }

  /// Coroutines that are templates are members of an object: clang 14 cannot compile others with
  /// -fsanitize=function, which is part of -fsanitize=undefined.
  static const durable_turns& itself() noexcept {
    static constexpr durable_turns one{};
    return one;
  }

  template <class T>
  static void started(void* object, cell& here) {
    auto t = itself().start(*static_cast<T*>(object));
    here.begin_phase(t.release(), turn_kind::started);
  }
  template <class T>
  task<> start(T& object) const {
    persister& k = object.keeper_;
    auto asked = object.actor_base::ask(k.store_address(), k.load_request(),
                                        longest_wait);  // waits out a store outage
    auto found = co_await asked;
    if (!k.load(found.value())) co_return;
    k.begin(true);
    if constexpr (requires { object.started(); }) {
      if constexpr (is_task<decltype(object.started())>) {
        auto own = object.started();
        co_await own;
      } else {
        object.started();
      }
    }
    k.end(nullptr);
  }

  template <class T>
  static void stopping(void* object, cell& here, const exit_reason& why) {
    if (!why.clean()) return;  // uncommitted events are handled again, as after any crash
    auto t = itself().stop(*static_cast<T*>(object), why);
    here.begin_phase(t.release(), turn_kind::stopping);
  }
  template <class T>
  task<> stop(T& object, const exit_reason& why) const {
    persister& k = object.keeper_;
    if (!k.is_readable()) co_return;
    if constexpr (requires { object.stopping(why); }) {
      k.begin(true);
      if constexpr (is_task<decltype(object.stopping(why))>) {
        auto own = object.stopping(why);
        co_await own;
      } else {
        object.stopping(why);
      }
      k.end(nullptr);
    }
    auto settled = k.flush();
    co_await settled;
  }
};

template <class T, class... As>
constinit const factory_type durable_turns::factory<T, As...>::record{
    sizeof(factory), alignof(factory), &construct, &move, &destroy, nullptr, &return_events};

}  // namespace detail

}  // namespace coppice
