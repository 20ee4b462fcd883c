// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/any_argument.hpp>
#include <coppice/supervision/calls.hpp>
#include <coppice/supervision/detail/process_options.hpp>
#include <coppice/supervision/detail/supervisor.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>
#include <coppice/supervision/groups/detail/replicas.hpp>
#include <coppice/supervision/guard/detail/guard.hpp>
#include <coppice/supervision/modes/detail/mode_flag.hpp>
#include <coppice/supervision/options.hpp>

#include <concepts>
#include <functional>
#include <memory>
#include <span>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

/// The builder: a function that takes `children&` and says what a supervisor is made of.
///
///     [](coppice::children& shop) {
///       shop.strategy(coppice::one_for_all);
///       auto stock = shop.add<inventory>("inventory");      // ref<reserve>, before anything runs
///       shop.add<checkout>({.id = "checkout"}, stock);
///       shop.supervise("delivery", [stock](coppice::children& delivery) { ... });
///     }
///
/// Children start in the order in which they are added, each complete before the next begins,
/// and stop in reverse.
///
/// When builders run:
/// - A builder runs at each start of its supervisor. A child with the same id, class and
///   constructor signature keeps its address over a restart.
/// - So the one given to `supervise` runs when all before it have started, and the function around
///   it has returned long ago: capture by value.
/// - The one given to `subtree` runs at once, and never by itself: capture as you like.
namespace coppice {

namespace detail {
template <class E>
struct queue_builder;
template <class E>
struct activity_builder;
template <class E>
struct topic_builder;
/// Whether the child that an `E` starts cannot be restarted, whatever its options say.
template <class E>
inline constexpr bool starts_temporary_child = false;
template <class E>
struct channel_builder;
template <class T, class... As>
class single_group;
template <class T, auto... Fields>
struct index_builder;
template <class Collection>
struct collection_traits;
struct owned_subtree;

struct index_options {
  std::string id;
  /// The oldest `schema_version` whose upgrades keep the values of the indexed fields. 0: the
  /// current one, so a new version has the index filled again.
  std::uint32_t since_version = 0;
};
}  // namespace detail

namespace detail {

template <class F>
bool is_empty_function(const F&) noexcept {
  return false;
}
template <class Signature>
bool is_empty_function(const std::function<Signature>& f) noexcept {
  return !f;
}
template <class R, class... As>
bool is_empty_function(R (*const& f)(As...)) noexcept {
  return !f;
}

/// A function object that takes these, and is none of the standard's wrappers yet.
template <class F, class... As>
concept builds = std::is_class_v<F> && std::is_invocable_v<F&, As...>;

}  // namespace detail

/// The ref of a keyed group of `T`: its events that have a key.
template <class T>
using keyed_ref = typename T::template events<detail::keyed_ref_of>;

/// The ref of a singleton `T`: its events that have a name.
template <class T>
using singleton_ref = typename T::template events<detail::single_ref_of>;

class children {
 public:
  /// Copied into each start of the supervisor it describes; what it captures must stay valid.
  using builder = std::function<void(children&)>;

  children(const children&) = delete;
  children& operator=(const children&) = delete;

  children& strategy(coppice::strategy s) noexcept {
    spec_.strategy = s;
    return *this;
  }
  /// At most `restarts` within `period`, over all children; the next one is too many.
  children& intensity(unsigned restarts, std::chrono::milliseconds period) noexcept {
    spec_.intensity = {restarts, period};
    return *this;
  }
  /// The same for each child by itself, besides.
  children& intensity_per_child(unsigned restarts, std::chrono::milliseconds period) noexcept {
    spec_.per_child = coppice::intensity{restarts, period};
    return *this;
  }
  /// Whether the end of significant children ends the supervisor.
  children& auto_shutdown(coppice::auto_shutdown when) noexcept {
    spec_.auto_shutdown = when;
    return *this;
  }
  /// All options at once.
  supervisor_spec& spec() noexcept { return spec_; }

  /// The supervisor itself, for those who shall ask it for changes later.
  supervisor_ref self() const noexcept { return detail_ref::make<supervisor_ref>(&parent_); }
  /// The supervisor declines to run, see `actor_base::ignore`; what has been added is forgotten.
  void ignore() noexcept { ignored_ = true; }

  /// Adds a child and gives out its address. An address that is taken over from before a restart
  /// of this supervisor keeps its mailbox's bounds and overflow policy. Throws `bad_result` on a
  /// wrong or duplicate spec, which fails the supervisor's start.
  template <class T, class... As>
  typename T::address add(const child_options& spec, As&&... arguments) {
    using made_by = detail::factory<T, std::decay_t<As>...>;
    made_by factory{{std::forward<As>(arguments)...}};
    detail::cell* x =
        add_cell(detail::actor_type_of<T>,
                 {&detail::factory_type_of<T, std::decay_t<As>...>, &factory}, spec, nullptr);
    return detail_ref::make<typename T::address>(x);
  }
  template <class T, class... As>
  typename T::address add(std::string_view id, As&&... arguments) {
    child_options spec;
    spec.id = id;
    return add<T>(spec, std::forward<As>(arguments)...);
  }

  /// Adds a supervisor below this one. Its shutdown is `infinity` unless the spec says otherwise.
  /// Its siblings cannot be given refs to its children: see `subtree`.
  supervisor_ref supervise(child_options spec, builder build);
  supervisor_ref supervise(std::string_view id, builder build);
  template <detail::builds<children&> F>
  supervisor_ref supervise(child_options spec, const F& build) {
    check_captures(spec.id, build);
    return supervise(std::move(spec), builder{build});
  }
  template <detail::builds<children&> F>
  supervisor_ref supervise(std::string_view id, const F& build) {
    check_captures(id, build);
    return supervise(id, builder{build});
  }

  /// The same, for a supervisor whose children are wanted beside it: `build` runs at once, and what
  /// it returns is returned.
  ///
  ///     auto pool = shop.subtree("workers", [](coppice::children& workers) {
  ///       std::vector<coppice::ref<job>> all;
  ///       for (int i = 0; i < 4; ++i) all.push_back(workers.add<worker>(std::to_string(i)));
  ///       return all;
  ///     });
  ///     shop.add<boss>("boss", pool);
  ///
  /// When that supervisor is restarted alone `build` does not run again: its children are made of
  /// the same arguments behind the same addresses. Only a temporary child that has run gets another
  /// address, as always.
  template <class F>
  auto subtree(child_options spec, F&& build) {
    if (detail::is_empty_function(build)) refuse_empty(spec.id);
    children below = begin_subtree(std::move(spec));
    if constexpr (std::is_void_v<std::invoke_result_t<F&, children&>>) {
      build(below);
      below.end_subtree();
    } else {
      auto made = build(below);
      below.end_subtree();
      return made;
    }
  }
  template <class F>
  auto subtree(std::string_view id, F&& build) {
    child_options spec;
    spec.id = id;
    return subtree(std::move(spec), std::forward<F>(build));
  }

  /// Adds a dynamic supervisor (OTP: `simple_one_for_one`): it has no children at first and starts
  /// one for each `E` that it is asked with, made from `fixed` and that event.
  ///
  ///     struct follow { std::string parcel; using reply = coppice::ref<where_is>; };
  ///     class courier : public coppice::actor<where_is> {
  ///      public:
  ///       courier(coppice::ref<move> depot, follow order);
  ///     };
  ///     auto couriers = delivery.dynamic<courier, follow>("couriers", depot);
  ///     ...
  ///     auto asked = ask(couriers, follow{"p-17"}, 1s);
  ///     auto started = co_await asked;           // result<ref<where_is>>: it runs
  ///
  /// The reply is a ref that the child's own converts to; one to nobody says that the child has
  /// declined to run. A child that is restarted is made from the same values again. Children are
  /// numbered from 1 and never take their number over; they end with the supervisor's incarnation.
  template <class T, class E, class... As>
  dynamic_ref<E> dynamic(const dynamic_options& spec, As&&... fixed);
  template <class T, class E, class... As>
  dynamic_ref<E> dynamic(std::string_view id, As&&... fixed) {
    dynamic_options spec;
    spec.own.id = id;
    return dynamic<T, E>(spec, std::forward<As>(fixed)...);
  }

  /// The same for children that are supervisors: `build(children&, const E&)` is the builder of
  /// each, and the reply a ref to it.
  ///
  ///     struct open_branch { std::string city; using reply = coppice::supervisor_ref; };
  ///     auto branches = shop.dynamic<open_branch>(
  ///         "branches", [](coppice::children& branch, const open_branch& o) {
  ///           branch.add<till>("till", o.city);
  ///         });
  template <class E, detail::builds<children&, const E&> F>
  dynamic_ref<E> dynamic(const dynamic_options& spec, const F& build);
  template <class E, detail::builds<children&, const E&> F>
  dynamic_ref<E> dynamic(std::string_view id, const F& build) {
    dynamic_options spec;
    spec.own.id = id;
    return dynamic<E>(spec, build);
  }

  /// Adds a group: several actors of one class behind one address. The holder of the ref sends and
  /// asks as if it were a single actor's.
  ///
  ///     auto stock = shop.replicas<inventory>({.id = "stock", .replicas = 4}, "stock.db");
  ///     auto files = shop.replicas<archive>(
  ///         {.id = "files", .replicas = 4, .max_in_flight = 1, .child = {.own_thread = true}});
  ///
  /// An ask goes to one of the copies. If that goes down before it has begun with it, it goes to
  /// another one; while none is free it waits, within its deadline. An event without an answer goes
  /// to one copy, or to all if it says `static constexpr bool to_all = true;`. With `max_replicas`,
  /// the number of replicas follows the load.
  template <class T, class... As>
  typename T::address replicas(const group_options& spec, As&&... arguments) {
    static_assert(T::template events<detail::group_words>::are_right);
    using made_by = detail::factory<T, std::decay_t<As>...>;
    const auto from = std::make_shared<const made_by>(made_by{{std::forward<As>(arguments)...}});
    const auto build = [spec, here = copies_here(spec), from](children& copies) {
      for (std::uint32_t n = 1; n <= here; ++n)
        from->arguments.apply(
            [&](const auto&... as) { copies.add<T>(detail::copy_spec(spec, n), as...); });
    };
    const auto make_extra = [from] {
      const auto own = std::make_shared<made_by>(*from);
      return detail::child_maker{&detail::actor_type_of<T>,
                                 {&detail::factory_type_of<T, std::decay_t<As>...>, own.get()},
                                 own};
    };
    return detail_ref::make<typename T::address>(
        add_group(detail::group_type_of<T>, spec, builder{build}, make_extra));
  }

  /// The same with a child process for each replica. See runtime/process/isolated.hpp.
  template <class T, class... As>
  typename T::address isolated(const group_options& group,
                               const detail::isolation_options& limits = {}, As&&... arguments) {
    static_assert(
        requires { sizeof(detail::isolated_builder<T>); },
        "coppice: include <coppice/runtime/process/isolated.hpp> to use isolated replicas");
    return detail::isolated_builder<T>::add(*this, group, limits, std::forward<As>(arguments)...);
  }

  template <class T, class First, class... As>
    requires(!std::convertible_to<First, detail::isolation_options>)
  typename T::address isolated(const group_options&, First&&, As&&...) {
    static_assert(std::is_void_v<First>,
                  "coppice: the limits come before an isolated actor's arguments: write `{}` for "
                  "the defaults");
    return {};
  }

  /// Adds a child that runs another program. See runtime/process/external.hpp.
  template <std::same_as<detail::external_options> Options = detail::external_options>
  ref<> external(const child_options& child, const Options& to_run) {
    static_assert(
        requires { sizeof(detail::external_builder<Options>); },
        "coppice: include <coppice/runtime/process/external.hpp> to run an external program");
    return detail::external_builder<Options>::add(*this, child, to_run);
  }

  /// Adds a keyed group: one actor for each key, made when it is first asked for.
  ///
  ///     struct visit {
  ///       std::string page;
  ///       static constexpr auto key = &visit::page;
  ///       using reply = total;
  ///     };
  ///     coppice::ref<visit> pages = site.keyed<page>("pages");
  ///
  /// The ref takes the events that have a key; others are the actor's own, a timer's say. What one
  /// of these actors knows is gone when it is put away, see `group_options::passivate_after`, or
  /// ends: derive it from `coppice::in_memory` or `coppice::durable` to keep it.
  template <class T, class... As>
  keyed_ref<T> keyed(const group_options& spec, As&&... arguments) {
    using made = detail::keyed_group_of<T, std::decay_t<As>...>;
    group_options of = spec;
    if constexpr (requires { typename T::durable_turns; }) {
      T::durable_turns::template check<T>(parent_, spec);
    }
    // It starts when the store has answered, however long that is away.
    if ((requires { typename T::durable_turns; } || spec.checkpoint.count() != 0) &&
        of.child.start_deadline == child_options{}.start_deadline)
      of.child.start_deadline = std::chrono::hours{24};
    constexpr const detail::actor_type& type = detail::keyed_type_of<T, made>;
    check_names(spec, type.events.first(
                          T::template events<detail::keyed_events<made>::template of>::keyed));
    detail::cell* const group = add_keyed<made>(
        type, of, detail::argument_list<std::decay_t<As>...>{std::forward<As>(arguments)...},
        detail::memory_class_of<T>());
    if constexpr (made::has_inbox) T::durable_turns::template declare<T>(*group, spec, false);
    return detail_ref::make<keyed_ref<T>>(group);
  }
  template <class T, class... As>
  keyed_ref<T> keyed(std::string_view id, As&&... arguments) {
    group_options spec;
    spec.id = id;
    return keyed<T>(spec, std::forward<As>(arguments)...);
  }

  /// Adds an actor of which there is one in the whole cluster: it runs on one of the nodes, and on
  /// another one when that is lost or leaves.
  ///
  ///     top.singleton<nightly>("nightly", bills);
  ///
  /// The ref takes the events that have a `name`; others are the actor's own. Derived from
  /// `coppice::durable` it keeps its state, and two that take themselves for it for a moment do no
  /// harm. Any other is there once at a time, but what its handler does may happen late: see
  /// `fencing_token`.
  ///
  /// Needs `#include <coppice/runtime/single/singleton.hpp>`.
  template <class T, class... As>
  singleton_ref<T> singleton(const group_options& spec, As&&... arguments) {
    using made = detail::single_group<T, std::decay_t<As>...>;
    static_assert(
        requires { sizeof(made); },
        "coppice: include <coppice/runtime/single/singleton.hpp> to use a singleton");
    detail::cell* const group =
        add_keyed<made>(detail::keyed_type_of<T, made>, made::fitted(parent_, spec),
                        detail::argument_list<std::decay_t<As>...>{std::forward<As>(arguments)...},
                        detail::memory_class_of<T>());
    if constexpr (made::has_inbox) T::durable_turns::template declare<T>(*group, spec, true);
    return detail_ref::make<singleton_ref<T>>(group);
  }
  template <class T, class... As>
  singleton_ref<T> singleton(std::string_view id, As&&... arguments) {
    group_options spec;
    spec.id = id;
    return singleton<T>(spec, std::forward<As>(arguments)...);
  }

  /// Puts a queue in front of a consumer, which may be any ref: an ask of the queue's ref is
  /// answered when the event is written down, and the consumer is asked when it can be.
  ///
  ///     auto payments = top.queue("payments", top.keyed<account>("accounts"));    // ref<paid>
  ///
  /// Answering acknowledges. After an error or a crash the event comes back after a pause, and
  /// after `queue_options::retry.max_attempts` of them it is a dead letter; `retry_later` uses up
  /// none. Events with one `key` are handled in their order, one after another. With `ref<E>{}` a
  /// node only puts.
  ///
  /// Needs `#include <coppice/runtime/queue/queue.hpp>`.
  template <class E>
  ref<E> queue(const queue_options& spec, const ref<E>& consumer) {
    static_assert(
        requires { sizeof(detail::queue_builder<E>); },
        "coppice: include <coppice/runtime/queue/queue.hpp> to use a queue");
    return detail::queue_builder<E>::add(*this, spec, consumer);
  }
  template <class E>
  ref<E> queue(std::string_view id, const ref<E>& consumer) {
    queue_options spec;
    spec.id = id;
    return queue<E>(spec, consumer);
  }
  /// For a consumer that takes several events: `queue<paid>("payments", accounts)`.
  template <class E = void, class... Es>
    requires(sizeof...(Es) > 1)
  auto queue(const queue_options& spec, const ref<Es...>& consumer) {
    static_assert(!std::is_void_v<E>,
                  "coppice: this consumer accepts several events, and a queue holds one: name it, "
                  "as in `queue<event>(id, consumer)`");
    if constexpr (std::is_void_v<E>) return consumer;
    else return queue<E>(spec, ref<E>{consumer});
  }
  template <class E = void, class... Es>
    requires(sizeof...(Es) > 1)
  auto queue(std::string_view id, const ref<Es...>& consumer) {
    queue_options spec;
    spec.id = id;
    return queue<E>(spec, consumer);
  }

  /// Adds a queue of durable requests to `worker`, whose replies return to their callers as events.
  /// On a node without the spec's `role`, `worker` may be `ref<E>{}`.
  ///
  ///     coppice::activity_ref<charge> payments = top.activity<charge>("payments", cashiers);
  ///
  /// Needs `#include <coppice/runtime/queue/activity.hpp>`.
  template <class E, class... Es>
  auto activity(const queue_options& spec, const ref<Es...>& worker) {
    static_assert(
        requires { sizeof(detail::activity_builder<E>); },
        "coppice: include <coppice/runtime/queue/activity.hpp> to use an activity");
    detail::check_accepts<ref<Es...>, E>();
    return detail::activity_builder<E>::add(*this, spec, worker);
  }
  template <class E, class... Es>
  auto activity(std::string_view id, const ref<Es...>& worker) {
    queue_options spec;
    spec.id = id;
    return activity<E>(spec, worker);
  }

  /// Adds a channel, and returns its `channel_ref<E>`. An event that is sent there goes to the
  /// actors that have joined its key, on all nodes. Nothing is stored.
  ///
  /// Needs `#include <coppice/runtime/cluster/channel.hpp>`.
  template <class E>
  auto channel(std::string_view id) {
    static_assert(
        requires { sizeof(detail::channel_builder<E>); },
        "coppice: include <coppice/runtime/cluster/channel.hpp> to use a channel");
    return detail::channel_builder<E>::add(*this, id);
  }

  /// Adds a topic: each message that is published to its ref is stored once for every subscription.
  ///
  ///     coppice::ref<bid_placed> bids = top.topic<bid_placed>("bids");
  ///     top.subscribe("mail", bids, mailers);
  ///
  /// Needs `#include <coppice/runtime/queue/topic.hpp>`.
  template <class E>
  ref<E> topic(const group_options& spec) {
    static_assert(
        requires { sizeof(detail::topic_builder<E>); },
        "coppice: include <coppice/runtime/queue/topic.hpp> to use a topic");
    return detail::topic_builder<E>::add(*this, spec);
  }
  template <class E>
  ref<E> topic(std::string_view id) {
    group_options spec;
    spec.id = id;
    return topic<E>(spec);
  }
  /// Adds a queue that gets every message of the topic. The subscription is stored, and remains
  /// until an operator removes it.
  template <class E, class... Cs>
  void subscribe(const queue_options& spec, const ref<E>& of_topic, const ref<Cs...>& consumer) {
    detail::topic_builder<E>::subscribe(*this, spec, of_topic, ref<E>{consumer});
  }
  template <class E, class... Cs>
  void subscribe(std::string_view id, const ref<E>& of_topic, const ref<Cs...>& consumer) {
    queue_options spec;
    spec.id = id;
    subscribe(spec, of_topic, consumer);
  }
  /// Sends the topic's messages to `listener` on every node that calls this. Nothing is stored or
  /// retried, so messages are missed during failures.
  template <class E, class... Cs>
  void subscribe_volatile(std::string_view id, const ref<E>& of_topic, const ref<Cs...>& listener) {
    detail::topic_builder<E>::subscribe_volatile(*this, id, of_topic, ref<E>{listener});
  }

  /// Adds an index over fields of the state of `T`, in the builder that has added its `group`. See
  /// runtime/durable/index.hpp.
  template <class T, auto... Fields>
  auto index(const detail::index_options& options, const ref<>& group) {
    static_assert(
        requires { sizeof(detail::index_builder<T, Fields...>); },
        "coppice: include <coppice/runtime/durable/index.hpp> to use an index");
    return detail::index_builder<T, Fields...>::add(*this, options, group);
  }
  template <class T, auto... Fields>
  auto index(std::string_view id, const ref<>& group) {
    return index<T, Fields...>(detail::index_options{std::string{id}}, group);
  }

  /// Adds an actor that answers `read_journal` without activating the actors of `group`. See
  /// runtime/durable/journal.hpp.
  template <class Journal, class... Es>
  auto journal_reader(std::string_view id, const ref<Es...>& group, const Journal& of) {
    return detail::collection_traits<Journal>::add_reader(*this, id, group, of);
  }

  /// Adds a guard before an actor that fails now and then: the holder of its ref asks as if it were
  /// that actor's, and need not know how to try again.
  ///
  ///     auto bank = shop.guard("bank", provider);    // ref<charge> in, ref<charge> out
  ///     auto bank = shop.guard({.id = "bank", .attempt_timeout = 2s, .max_in_flight = 16},
  ///     provider);
  ///
  /// In this order: as many tries at a time, and in a second, as the spec says; a breaker, which
  /// answers `parked` at once while all fail; the try; a pause; and the next try. An ask is
  /// repeated that was not executed, or whose handler said `retry_later`. One that may have been
  /// executed is repeated only if its event says `static constexpr bool idempotent = true;`, or has
  /// a const member function of that name. What a handler answers, `fail` too, is the answer.
  ///
  /// Events without an answer are passed on once.
  template <class... Es>
  ref<Es...> guard(const guard_options& spec, const ref<Es...>& to) {
    return detail_ref::make<ref<Es...>>(add_guard(detail::guard_type_for(to), spec, to, {}));
  }
  template <class... Es>
  ref<Es...> guard(std::string_view id, const ref<Es...>& to) {
    guard_options spec;
    spec.id = id;
    return guard(spec, to);
  }
  /// The same for a target that reports failures in its replies. A reply for which `is_failure`
  /// returns true counts against the breaker, and its request is retried if it is idempotent. The
  /// caller gets the last reply as it is.
  ///
  ///     top.guard({.id = "mail"}, web, [](const coppice::http::response& r) {
  ///       return r.status == 429 || r.status == 503;
  ///     });
  template <class F, class... Es>
  ref<Es...> guard(const guard_options& spec, const ref<Es...>& to, F is_failure) {
    return detail_ref::make<ref<Es...>>(add_guard(
        detail::guard_type_for(to), spec, to, detail::check_replies<Es...>(std::move(is_failure))));
  }

  /// Adds a degraded mode: a flag that is on while something that the service depends on is
  /// unhealthy. See supervision/mode.hpp, which names its type.
  ///
  ///     coppice::mode basic = top.mode({.id = "basic", .when = {tips, mail}});
  detail::mode_flag mode(const mode_spec& spec);

  // These overloads explain a queue or a topic with several events.
  template <class E, class Second, class... More>
  ref<E, Second, More...> queue(std::string_view, detail::any_argument) {
    static_assert(std::is_void_v<E>,
                  "coppice: a queue holds one event type: add a queue for each, or, to keep them "
                  "in order, queue one event with a std::variant field");
    return {};
  }
  template <class E, class Second, class... More>
  ref<E, Second, More...> queue(const queue_options& spec, detail::any_argument consumer) {
    return queue<E, Second, More...>(spec.id, consumer);
  }
  template <class E, class Second, class... More>
  ref<E, Second, More...> topic(std::string_view) {
    static_assert(std::is_void_v<E>,
                  "coppice: a topic holds one event type: add a topic for each, or, to keep them "
                  "in order, publish one event with a std::variant field");
    return {};
  }
  template <class E, class Second, class... More>
  ref<E, Second, More...> topic(const group_options& options) {
    return topic<E, Second, More...>(options.id);
  }

 private:
  friend class supervisor;
  friend struct detail::isolated_group;
  friend struct detail::owned_subtree;
  template <class Options>
  friend struct detail::external_builder;
  /// `outermost`: the frame in which the outermost builder is called.
  children(std::shared_ptr<detail::supervision_scope> scope, detail::address_book& book,
           detail::cell& parent, const void* outermost);

  detail::cell* add_cell(const detail::actor_type& type, detail::factory_ref made_by,
                         const child_options& spec,
                         const std::shared_ptr<detail::address_book>& below);
  detail::address_book::entry* former(std::string_view id, const detail::actor_type& type,
                                      const detail::factory_type& made_by) const;
  std::shared_ptr<detail::address_book> book_below(std::string_view id,
                                                   const detail::actor_type& type,
                                                   const detail::factory_type& made_by) const;
  detail::cell* add_supervisor(child_options spec, builder build);
  std::uint32_t copies_here(const group_options& spec) const;
  detail::cell* add_group(const detail::actor_type& type, const group_options& spec, builder build,
                          detail::replica_maker make_extra);
  /// Records the child that was added last as a group of this node, and returns it.
  detail::cell* declare_group(detail::cell* group, const group_options& spec, bool is_singleton);
  detail::cell* add_guard(const detail::actor_type& type, const guard_options& spec,
                          const ref<>& to, detail::reply_check is_failure);
  children begin_subtree(child_options spec);
  void end_subtree();
  void repeat(detail::blueprint& built);
  detail::supervisor_place dynamic_place(const dynamic_options& spec,
                                         const detail::actor_type& type,
                                         const detail::factory_type& made_by) const;
  static builder dynamic_builder(const dynamic_options& spec);
  template <class Made, class Last>
  detail::cell* add_dynamic(const dynamic_options& spec, Last last);
  dynamic_options keyed_spec(const group_options& spec) const;
  /// Between nodes only events go that have a name.
  void check_names(const group_options& spec, std::span<const event_type* const> events) const;
  template <class Made, class Arguments>
  detail::cell* add_keyed(const detail::actor_type& type, const group_options& spec,
                          Arguments arguments, const detail::memory_class* memory);
  /// For the last three parameters see `keyed_limits`.
  detail::keyed_setup prepare_keyed(const detail::actor_type& type,
                                    const detail::factory_type& made_by, const group_options& spec,
                                    std::uint32_t always, bool alone, bool is_queue) const;
  detail::cell* add_keyed_cell(const detail::actor_type& type, detail::factory_ref made_by,
                               const group_options& spec, const detail::keyed_setup& setup,
                               const detail::memory_class* memory);
  void refuse_checkpoint(const group_options& spec) const;

  [[noreturn]] void refuse_empty(std::string_view id) const;
  /// A builder that runs later must not refer to variables of the functions that run now. That is
  /// seen of one whose captures are plain values and references.
  template <class F>
  void check_captures(std::string_view id, const F& build) const {
    if constexpr (std::is_trivially_copyable_v<F> && !std::is_standard_layout_v<F>)
      refuse_if_it_dangles(id, &build, sizeof build);
  }
  void refuse_if_it_dangles(std::string_view id, const void* captures, std::size_t size) const;

  supervisor_spec spec_;
  bool ignored_ = false;
  std::vector<child_options> specs_;  ///< by index
  std::shared_ptr<detail::supervision_scope> scope_;
  detail::address_book& book_;
  detail::cell& parent_;
  const void* outermost_;
};

template <class T, class E, class... As>
dynamic_ref<E> children::dynamic(const dynamic_options& spec, As&&... fixed) {
  dynamic_options of = spec;
  if (!of.child.restart.is_set) of.child.restart = restart::transient;
  if (detail::starts_temporary_child<E>) of.child.restart = restart::temporary;
  return detail_ref::make<dynamic_ref<E>>(
      add_dynamic<detail::dynamic_supervisor<T, E, std::decay_t<As>...>>(
          of, std::tuple<std::decay_t<As>...>{std::forward<As>(fixed)...}));
}

template <class E, detail::builds<children&, const E&> F>
dynamic_ref<E> children::dynamic(const dynamic_options& spec, const F& build) {
  if (detail::is_empty_function(build)) refuse_empty(spec.own.id);
  check_captures(spec.own.id, build);
  dynamic_options of = spec;
  if (!of.child.restart.is_set) of.child.restart = restart::transient;
  of.child = detail::as_supervisor(std::move(of.child));
  using made = detail::dynamic_subtrees<E>;
  return detail_ref::make<dynamic_ref<E>>(
      add_dynamic<made>(of, typename made::builder_of_one{build}));
}

template <class Made, class Arguments>
detail::cell* children::add_keyed(const detail::actor_type& type, const group_options& spec,
                                  Arguments arguments, const detail::memory_class* memory) {
  constexpr const detail::factory_type& made_by =
      detail::factory_type_of<Made, detail::keyed_setup, Arguments>;
  std::uint32_t always = 0;
  if constexpr (requires { Made::actor_class::always; }) always = Made::actor_class::always;
  constexpr bool alone = requires { Made::is_alone; };
  constexpr bool is_queue = detail::is_queue_partition<typename Made::actor_class>;
  const detail::keyed_setup setup = prepare_keyed(type, made_by, spec, always, alone, is_queue);
  detail::factory<Made, detail::keyed_setup, Arguments> factory{{setup, std::move(arguments)}};
  return add_keyed_cell(type, {&made_by, &factory}, spec, setup, memory);
}

template <class Made, class Last>
detail::cell* children::add_dynamic(const dynamic_options& spec, Last last) {
  constexpr const detail::actor_type& type = detail::actor_type_of<Made>;
  constexpr const detail::factory_type& made_by =
      detail::factory_type_of<Made, detail::supervisor_place, builder, Last>;
  const detail::supervisor_place place = dynamic_place(spec, type, made_by);
  detail::factory<Made, detail::supervisor_place, builder, Last> factory{
      {place, dynamic_builder(spec), std::move(last)}};
  return add_cell(type, {&made_by, &factory}, detail::as_supervisor(spec.own), place.book);
}

}  // namespace coppice
