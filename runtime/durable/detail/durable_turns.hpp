// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/one_way_request.hpp>
#include <coppice/runtime/durable/detail/idempotency.hpp>
#include <coppice/runtime/durable/detail/persister.hpp>
#include <coppice/supervision/children.hpp>
#include <coppice/supervision/groups/detail/key_definition.hpp>

#include <concepts>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

/// The typed part of a durable actor's turns: it calls the handlers, and tells the persister.
namespace coppice {

template <class State, class... Es>
class durable;

namespace detail {

/// A request allows a stale read, of the committed state, by declaring
/// `static constexpr bool allow_stale_read = true;`.
template <class E>
consteval bool allows_stale_read() {
  static_assert(
      !requires {
        { &E::may_be_old } -> std::same_as<const bool*>;
      }, "coppice: `may_be_old` has no effect; rename it to `allow_stale_read`");
  return requires {
    { &E::allow_stale_read } -> std::same_as<const bool*>;
    requires std::bool_constant<E::allow_stale_read>::value;
  };
}

/// An event that an inbox can hold: it has a name, and its reply is `done` if it has one.
template <class E>
concept storable_event =
    !wire_name<E>().empty() && (!request_event<E> || std::same_as<typename E::reply, done>);

/// Specialised by the queue module.
template <class T>
inline constexpr bool is_topic_partition = false;
/// Specialised by the queue module, for the state of the partitions of queues and inboxes.
template <class State>
inline constexpr bool is_partition_state = false;

template <class R>
struct handler_value {
  using type = R;
};
template <class R>
struct handler_value<task<R>> : handler_value<R> {};

/// Whether the handler of the request `E` returns more than its reply.
template <class T, class E>
inline constexpr bool returns_errors = !std::is_same_v<
    typename handler_value<decltype(std::declval<T&>().on(std::declval<const E&>()))>::type,
    typename E::reply>;

/// For an event of the runtime, a specialisation has an object `one` whose `run` calls the handler,
/// and `may_fail<T>`, which tells whether that handler can return an error.
template <class E>
struct handler_wrapper {};

/// The type in which an inbox holds the event `E`. Any other than `E` needs a `handler_wrapper`.
template <class E>
struct stored_form {
  using type = E;
};

/// How the turns of a durable actor run; see `handle` and `describe` in actor.hpp.
struct durable_turns {
  /// Registers a group of `T`. Throws unless there is a store.
  template <class T>
  static void check(const cell& parent, const group_options& spec) {
    stored_types stored;
    if constexpr (!is_queue_partition<T>) {
      if constexpr (!is_topic_partition<T>)
        stored.state = type_of_state(static_cast<const T*>(nullptr));
      T::template events<stored_events>::template list<T>(stored);
    }
    detail::add_collections_of<T>(stored.collections);
    check(parent, spec, stored);
  }
  /// Makes the group a receiver of outbox messages, and registers the keys of its events.
  template <class T>
  static void declare(cell& group, const group_options& spec, bool is_singleton) {
    declare(group, spec, is_singleton, is_topic_partition<T>);
    if constexpr (!is_topic_partition<T>)
      if (!is_singleton) declare_keys(group, T::template events<declared_keys>::all());
  }
  template <class State, class... Es>
  static persister& persister_of(durable<State, Es...>& actor) noexcept {
    return actor.keeper_;
  }
  template <class State, class... Es>
  static State& state_of(durable<State, Es...>& actor) noexcept {
    return actor.state_;
  }
  /// `keyed`: the actor gets the events of one key only.
  static shared_place place_of(const cell& group, const std::string& key, bool keyed);

  /// As `detail::factory`, with the place.
  template <class T, class... As>
  struct factory {
    shared_place place;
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
      static_cast<const factory*>(self)->place.get().return_events(here, final);
    }
    static bool has_uncommitted_events(const void* self) noexcept {
      return static_cast<const factory*>(self)->place.get().has_uncommitted_events();
    }
    static const factory_type record;
  };

  template <class T>
  static constexpr void install(actor_type& t) {
    t.started = &started<T>;
    t.stopping = &stopping<T>;
    t.dispatch = &dispatch<T>;
    t.screens_itself = &T::template events<keyed_requests>::template contain<T>;
  }

  template <class T, class E>
  static dispatch_result handle(T& object, node* x, const E& event, bool asked_for, cell& here) {
    static_assert(
        requires { object.on(event); },
        "coppice: a durable actor needs a public `on(const E&)` for each event, which replies with "
        "its return value, because the event may be handled again");
    using returned = decltype(run(object, event));
    persister& k = object.keeper_;
    if (!k.is_readable()) [[unlikely]]
      return k.refuse_unreadable(x);
    if constexpr (allows_stale_read<E>()) {
      static_assert(request_event<E> && !is_task<returned>,
                    "coppice: an event with `allow_stale_read` must be a request, "
                    "and its handler must not be a coroutine");
      object.with_confirmed([&] {
        auto outcome = object.on(event);
        if (!asked_for) return;
        here.detach_in_hand();
        answer_with<E>(static_cast<request_node<E>*>(x), std::move(outcome));
      });
      return asked_for ? dispatch_result::kept : dispatch_result::done;
    }
    request* const asked = x->type->kind == node_kind::request ? static_cast<request*>(x) : nullptr;
    if (asked && k.intercept(asked)) return dispatch_result::kept;
    const call_mark* const mark = asked ? asked->mark() : nullptr;
    if constexpr (takes_request_keys<T, E>) {
      if (asked_for && asked->key) {
        k.begin(true, persister::trigger::event, mark, may_fail<T, E>());
        auto t = itself().run_once(object, event, asked->key.get());
        return here.begin_turn(t.release(), x, &finish<T, E, result<typename E::reply>>);
      }
    }
    k.begin(is_task<returned>, persister::trigger::event, mark, may_fail<T, E>());
    if constexpr (is_task<returned>) {
      auto t = run(object, event);
      return here.begin_turn(t.release(), x, &finish<T, E, typename task_value<returned>::type>);
    } else if constexpr (std::is_void_v<returned>) {
      object.on(event);
      return end(k, x, here);
    } else {
      auto outcome = object.on(event);
      if constexpr (std::is_same_v<returned, result<done>>)
        if (!asked_for && !outcome) k.count_refused_send(*x, outcome.error());
      if (!asked_for) {
        discard_outcome<E>(k, outcome);
        return end(k, x, here);
      }
      here.detach_in_hand();
      k.end(new deferred_reply<E>{static_cast<request_node<E>*>(x), std::move(outcome)});
      return dispatch_result::kept;
    }
  }

 private:
  /// What the actors of a group store.
  struct stored_types {
    stored_types();
    ~stored_types();
    stored_types(const stored_types&) = delete;
    stored_types& operator=(const stored_types&) = delete;
    void add_event(data_role role, const schema& of, std::string_view request = {});
    void add_remote_reply(const schema& of);

    state_type state;
    std::vector<schema_use> events, replies;
    std::vector<collection_spec> collections;
  };
  static void check(const cell& parent, const group_options& spec, const stored_types& stored);
  static void declare(cell& group, const group_options& spec, bool is_singleton, bool is_topic);
  static void declare_keys(const cell& group, key_definitions keys);
  template <class State, class... Es>
  static state_type type_of_state(const durable<State, Es...>*) {
    return state_type_of<State>();
  }

  template <class T>
  static constexpr bool is_partition = is_queue_partition<T> || is_topic_partition<T>;
  /// Queues and topics leave idempotency keys to their consumers.
  template <class T, class E>
  static constexpr bool runs_once =
      has_idempotency_key<E> && !allows_stale_read<E>() && !is_partition<T>;
  /// Whether a key beside the event counts. The runtime's own events have none.
  template <class T, class E>
  static constexpr bool takes_request_keys =
      request_event<E> && !allows_stale_read<E>() && !is_partition<T> &&
      !requires { handler_wrapper<E>::one; };
  /// Whether the handler can return an error. A partition keeps its changes despite one.
  template <class T, class E>
  static consteval bool may_fail() {
    if constexpr (!request_event<E> || is_partition<T>) {
      return false;
    } else if constexpr (requires { handler_wrapper<E>::one; }) {
      return handler_wrapper<E>::template may_fail<T>;
    } else {
      return returns_errors<T, E>;
    }
  }
  template <class... Es>
  struct keyed_requests {
    template <class T>
    static bool contain([[maybe_unused]] const event_type* event) noexcept {
      return ((runs_once<T, Es> && is_same_event(event, event_type_of<Es>)) || ...);
    }

    template <class T>
    static std::string key_of(const node& x) {
      std::string key;
      (read_key<T, Es>(x, key), ...);
      return key;
    }
  };

  template <class T, class E>
  static void read_key([[maybe_unused]] const node& x, [[maybe_unused]] std::string& into) {
    if constexpr (runs_once<T, E> && request_event<E>)
      if (has_record(x, request_node<E>::as_request))
        into =
            idempotency_key_text(static_cast<const request_node<E>&>(x).value.*E::idempotency_key);
  }

  /// Calls the handler.
  template <class T, class E>
  static auto run(T& object, const E& event) {
    if constexpr (runs_once<T, E>) {
      static_assert(request_event<E>,
                    "coppice: an event with an idempotency key must be a request: give it a `using "
                    "reply = coppice::done;`");
      return itself().run_once(object, event, nullptr);
    } else if constexpr (requires { handler_wrapper<E>::one; }) {
      return handler_wrapper<E>::one.run(object, event);
    } else {
      return object.on(event);
    }
  }

  template <class T, class E>
  task<result<typename E::reply>> run_once(T& object, const E& event,
                                           const request_key* beside) const {
    using reply = typename E::reply;
    persister& k = object.keeper_;
    idempotent_turn once{k, event, beside, &T::template events<keyed_requests>::template key_of<T>};
    if (once.must_read()) {
      auto reading = once.read_rows();
      co_await reading;
    }
    if (!once.is_new()) co_return once.template stored_reply<reply>();
    if (const result<void> allowed = once.may_still_run(); !allowed)
      co_return result<reply>{allowed.error()};
    once.before_handler();
    if constexpr (is_task<decltype(object.on(event))>) {
      auto own = object.on(event);
      auto returned = co_await own;
      result<reply> outcome{std::move(returned)};
      once.remember(outcome);
      co_return outcome;
    } else {
      result<reply> outcome{object.on(event)};
      once.remember(outcome);
      co_return outcome;
    }
  }

  // ---- messages and reminders from the group's inbox --------------------------------------------
  using stored_request = request_node<stored_message>;

  template <class T>
  static dispatch_result dispatch(void* object, node* x, cell& here) {
    T& actor = *static_cast<T*>(object);
    if (is_one_way_request(*x)) return T::template events<carried_events>::handle(actor, x, here);
    if constexpr (!is_queue_partition<T>) {
      if (is_same_event(x->type->event, event_type_of<reopen>)) [[unlikely]]
        return persister_of(actor).on_record_changed();
      if (has_record(*x, stored_request::as_request))
        return T::template events<stored_events>::handle(actor, static_cast<stored_request*>(x),
                                                         here);
    }
    return T::template events<handlers>::template dispatch<T>(object, x, here);
  }

  template <class... Es>
  struct carried_events {
    template <class T>
    static dispatch_result handle([[maybe_unused]] T& object, [[maybe_unused]] node* x,
                                  [[maybe_unused]] cell& here) {
      auto outcome = dispatch_result::unknown;
      (void)(handle_carried<T, Es>(object, x, here, outcome) || ...);
      return outcome;
    }
  };

  /// False: `x` does not carry an `E`.
  template <class T, class E>
  static bool handle_carried([[maybe_unused]] T& object, [[maybe_unused]] node* x,
                             [[maybe_unused]] cell& here,
                             [[maybe_unused]] dispatch_result& outcome) {
    if constexpr (handler_is_valid<T, E>) {
      if (!is_same_event(x->type->event, event_type_of<E>)) return false;
      const E& event = static_cast<event_node<E>&>(carried_event(*x)).value;
      outcome = handle<T, E>(object, x, event, false, here);
    }
    return handler_is_valid<T, E>;
  }

  template <class... Es>
  struct stored_events {
    template <class T>
    static void list([[maybe_unused]] stored_types& to) {
      (list_uses<T, Es>(to), ...);
    }
    template <class T>
    static dispatch_result handle(T& object, stored_request* x, [[maybe_unused]] cell& here) {
      persister& k = persister_of(object);
      if (!k.is_readable()) return k.refuse_unreadable(x);
      if (!k.stored().intercept(x) && !(handle_stored<T, Es>(object, x, here) || ...))
        k.stored().refuse_unknown(x);
      return dispatch_result::kept;
    }
  };

  template <class T, class E>
  static void list_uses([[maybe_unused]] stored_types& to) {
    using stored = typename stored_form<E>::type;
    if constexpr (storable_event<stored>) to.add_event(data_role::message, schema_of<stored>());
    if constexpr (request_event<E> && !wire_name<E>().empty())
      to.add_remote_reply(schema_of<typename E::reply>());
    if constexpr (takes_request_keys<T, typename stored_form<E>::type>) {
      if constexpr (encodable<E> && encodable<typename E::reply>) {
        const std::string_view request = name_of_event(event_type_of<E>);
        to.add_event(data_role::request, schema_of<E>(), request);
        to.add_event(data_role::reply, schema_of<typename E::reply>(), request);
      }
    }
  }

  /// False: `x` does not hold an `E`.
  template <class T, class E>
  static bool handle_stored([[maybe_unused]] T& object, [[maybe_unused]] stored_request* x,
                            [[maybe_unused]] cell& here) {
    using stored = typename stored_form<E>::type;
    if constexpr (storable_event<stored> && handler_is_valid<T, E>) {
      if (x->value.event != wire_name<stored>()) return false;
      persister& k = object.keeper_;
      const running_message inner =
          k.stored().unpack(x, event_type_of<stored>, schema_of<stored>());
      const message_scope blamed{inner};
      if (inner.envelope)
        run_stored(object, static_cast<const event_node<stored>*>(inner.envelope)->value, x, here);
    }
    return storable_event<stored>;
  }

  template <class T, class E>
  static void run_stored(T& object, const E& event, stored_request* x, cell& here) {
    using returned = decltype(run(object, event));
    persister& k = object.keeper_;
    k.begin(is_task<returned>, persister::trigger::event, x->mark(), may_fail<T, E>());
    if constexpr (is_task<returned>) {
      auto t = itself().await_stored(object, event);
      here.begin_turn(t.release(), x, &finish_stored<T>);
    } else {
      result<done> outcome = done{};
      try {
        if constexpr (std::is_void_v<returned>) object.on(event);
        else outcome = run(object, event);
      } catch (...) {
        k.stored().fail(event_type_of<E>);
      }
      here.detach_in_hand();
      k.stored().end(x, std::move(outcome));
    }
  }

  template <class T, class E>
  task<result<done>> await_stored(T& object, const E& event) const {
    result<done> outcome = done{};
    try {
      auto own = run(object, event);
      if constexpr (request_event<E>) {
        auto returned = co_await own;
        outcome = std::move(returned);
      } else {
        co_await own;
      }
    } catch (...) {
      object.keeper_.stored().fail(event_type_of<E>);
    }
    co_return outcome;
  }

  template <class T>
  static void finish_stored(turn& t) {
    persister& k = static_cast<T*>(t.here->object())->keeper_;
    k.stored().end(static_cast<stored_request*>(std::exchange(t.envelope, nullptr)),
                   task<result<done>>::take(*t.root));
  }

  // ---- the end of a turn, and the actor's lifecycle ---------------------------------------------
  /// Ends the turn of an event that needs no reply. A notice is addressed to one incarnation, so it
  /// is never replayed.
  static dispatch_result end(persister& k, node* x, cell& here);
  /// The same for a coroutine's turn. `x` may be null.
  static void end_coroutine(persister& k, node* x);

  /// The outcome of a request that was sent one-way, or by a timer.
  template <class E, class R>
  static void discard_outcome([[maybe_unused]] persister& k, [[maybe_unused]] const R& outcome) {
    if constexpr (!std::is_same_v<R, typename E::reply>)
      if (!outcome) k.undo_turn();
    detail::discard_outcome<E>(k.here(), outcome);
  }

  template <class T, class E, class R>
  static void finish(turn& t) {
    persister& k = static_cast<T*>(t.here->object())->keeper_;
    node* const x = std::exchange(t.envelope, nullptr);
    if constexpr (!std::is_void_v<R>) {
      if (x && has_caller(*x))
        return k.end(
            new deferred_reply<E>{static_cast<request_node<E>*>(x), task<R>::take(*t.root)});
      const R& outcome = task<R>::take(*t.root);
      if constexpr (is_topic_partition<T>)
        if (x && !outcome) k.count_refused_send(*x, outcome.error());
      if (x) discard_outcome<E>(k, outcome);
    }
    end_coroutine(k, x);
  }

  /// Coroutines that are templates are members of an object: clang 14 cannot compile others with
  /// -fsanitize=function, which is part of -fsanitize=undefined.
  static const durable_turns& itself() noexcept {
    static constexpr durable_turns one{};
    return one;
  }

  // Most actors have neither hook, and need no coroutines of their own to start and stop.
  static task<> start_without_hook(persister& k);
  static task<> stop_without_hook(persister& k);

  template <class T>
  static void started(void* object, cell& here) {
    T& actor = *static_cast<T*>(object);
    if constexpr (requires { actor.started(); })
      here.begin_phase(itself().start(actor).release(), turn_kind::started);
    else here.begin_phase(start_without_hook(actor.keeper_).release(), turn_kind::started);
  }
  template <class T>
  task<> start(T& object) const {
    persister& k = object.keeper_;
    auto loading = k.load();
    co_await loading;
    if (!k.is_readable()) co_return;
    k.begin(true, persister::trigger::start);
    if constexpr (is_task<decltype(object.started())>) {
      auto own = object.started();
      co_await own;
    } else {
      object.started();
    }
    k.end(nullptr);
  }

  template <class T>
  static void stopping(void* object, cell& here, const exit_reason& why) {
    if (!why.clean()) return;  // uncommitted events are handled again, as after any crash
    T& actor = *static_cast<T*>(object);
    if constexpr (requires { actor.stopping(why); })
      here.begin_phase(itself().stop(actor, why).release(), turn_kind::stopping);
    else here.begin_phase(stop_without_hook(actor.keeper_).release(), turn_kind::stopping);
  }
  template <class T>
  task<> stop(T& object, const exit_reason& why) const {
    persister& k = object.keeper_;
    if (!k.is_readable()) co_return;
    k.begin(true);
    if constexpr (is_task<decltype(object.stopping(why))>) {
      auto own = object.stopping(why);
      co_await own;
    } else {
      object.stopping(why);
    }
    k.end(nullptr);
    auto settled = k.flush();
    co_await settled;
  }
};

template <class T, class... As>
constinit const factory_type durable_turns::factory<T, As...>::record{
    sizeof(factory), alignof(factory), &construct,     &move,
    &destroy,        nullptr,          &return_events, &has_uncommitted_events};

}  // namespace detail

}  // namespace coppice
