// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/one_way_request.hpp>
#include <coppice/supervision/detail/event_key.hpp>
#include <coppice/supervision/groups/detail/replicas.hpp>
#include <coppice/supervision/groups/detail/stored_message.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

/// A keyed group: one actor per key behind one address, see `children::keyed`.
///
/// The group supervises its actors and routes events to them. An actor is created on the first
/// event for its key, and passivated after it has been idle for a while.
namespace coppice::detail {

class key_buffer;
class keyed_group;
class memory_states;
struct leftover;
struct memory_class;
struct moving_item;

/// An event that can be routed to an actor `T` of a group, by the event's key or by `T::key_for`.
template <class T, class E>
concept routed_by = requires(keyed_group& group, const E& event, const call_mark* mark) {
  T::key_for(group, event, mark);
};
template <class T, class E>
concept routed_event = keyed_event<E> || routed_by<T, E>;

/// The ref of a keyed group whose actors list `Es`: its events that have a key.
template <class Made, class... Es>
struct keyed_ref_to;
template <class... Made>
struct keyed_ref_to<ref<Made...>> {
  using type = ref<Made...>;
};
template <class... Made, class E, class... Es>
struct keyed_ref_to<ref<Made...>, E, Es...>
    : std::conditional_t<keyed_event<E>, keyed_ref_to<ref<Made..., E>, Es...>,
                         keyed_ref_to<ref<Made...>, Es...>> {};
/// With no such event the group does not compile, and keeping all avoids a second error.
template <class... Es>
using keyed_ref_of =
    std::conditional_t<(keyed_event<bare_t<Es>> || ...),
                       typename keyed_ref_to<ref<>, bare_t<Es>...>::type, ref<bare_t<Es>...>>;

/// The ref of a singleton whose class lists `Es`: only named events, which can cross nodes.
template <class Made, class... Es>
struct single_ref_to;
template <class... Made>
struct single_ref_to<ref<Made...>> {
  using type = ref<Made...>;
};
template <class... Made, class E, class... Es>
struct single_ref_to<ref<Made...>, E, Es...>
    : std::conditional_t<wire_name<E>().empty(), single_ref_to<ref<Made...>, Es...>,
                         single_ref_to<ref<Made..., E>, Es...>> {};
template <class... Es>
using single_ref_of = typename single_ref_to<ref<>, bare_t<Es>...>::type;

/// Sent by the group to itself when an always-on actor has exited. An empty key means that the
/// group has started.
struct reopen {
  using runtime_only = void;
  std::string key;
  bool is_record_changed = false;  ///< by an operator; the key's durable actor gets it too
};

template <template <class...> class List>
struct with_reopen {
  template <class... Es>
  using type = List<Es..., reopen, group_peers, interleaved<get_group_state>, placement_check,
                    transfer_page>;
};

/// Specialised by the queue module.
template <class T>
inline constexpr bool is_queue_partition = false;

/// See `group_options`.
struct keyed_limits {
  std::uint32_t most;  ///< the maximum number of active actors
  std::chrono::milliseconds idle;  ///< the passivation timeout
  bool runs_here;  ///< false: this node has only the ref
  std::uint32_t always = 0;  ///< the number of always-on actors, with the keys 0, 1, ...
  bool alone = false;  ///< a singleton: the group's id determines its node
  bool queue = false;  ///< its actors are the partitions of a queue
  std::uint32_t rank = 0;  ///< this node's, see `group_options::rank`
  std::chrono::milliseconds checkpoint{0};
};

/// What a keyed group is constructed from, besides the arguments of its actors.
struct keyed_setup {
  keyed_setup(supervisor_place where, supervisor::builder with, const keyed_limits& within);
  keyed_setup(const keyed_setup& other);
  keyed_setup(keyed_setup&& other) noexcept;
  keyed_setup& operator=(const keyed_setup&) = delete;
  ~keyed_setup();

  supervisor_place place;
  supervisor::builder build;
  keyed_limits limits;
};

/// In a cluster, each key is served by one node (see rendezvous.hpp). The group's router forwards
/// events to that node.
class keyed_group : public supervisor {
 public:
  template <template <class...> class List>
  using events = supervisor::events<with_reopen<List>::template type>;

  /// Creates the actor for a key by calling `start_keyed`.
  using maker = void (*)(keyed_group& group, const std::string& key);
  /// Makes an always-on actor check whether another node has served its key meanwhile.
  using waker = void (*)(cell& actor);

  /// `durable`: the actors remember which requests they executed, even if their node fails.
  /// `timers`: for the events of a durable class, whose timers move with their key.
  /// `memory`: of an `in_memory` class.
  keyed_group(const keyed_setup& setup, bool durable, maker make, waker wake,
              std::span<const moving_codec> timers = {}, const memory_class* memory = nullptr);
  ~keyed_group();

  // NOLINTBEGIN(bugprone-derived-method-shadowing-base-method): hooks are found by name
  task<> stopping(const exit_reason& why);
  void killed();
  // NOLINTEND(bugprone-derived-method-shadowing-base-method)

  using supervisor::on;
  void on(const reopen& r);
  done on(group_peers&& elsewhere);
  group_state on(const get_group_state&);
  host_report on(const placement_check& check);
  result<transfer_receipt> on(const transfer_page& page);
  void child_report(control_node& report);

  /// Routes an event.
  dispatch_result take(std::string&& key, node* x, forwarding how);
  dispatch_result take(request_node<stored_message>* x);
  /// Whether the key's actor runs on this node, or would.
  bool serves(const std::string& key);
  /// Picks a key for an event that any always-on actor can handle. The hosts take turns. A
  /// delivery from another queue always gets the same key, whose actor can then deduplicate it.
  /// Other events avoid the actors on a stalled shard.
  std::string any_key(const call_mark* mark);

 protected:
  void start_keyed(const std::string& key, const actor_type& type, factory_ref made_by);
  /// Starts an actor that is an `in_memory` class `T`, or wraps one.
  template <class T, class Made, class... As>
  void start_in_memory(const std::string& key, const actor_type& type,
                       const argument_list<As...>& arguments) {
    using made_by = typename T::memory_turns::template factory<Made, As...>;
    made_by with_place{place_for(key), {arguments}};
    start_keyed(key, type, {&made_by::record, &with_place});
  }

 private:
  class router;
  friend class router;
  class key_moves;
  class state_host;
  struct entry {
    const std::string* key = nullptr;
    cell_ptr actor;
    child_index index = no_child;
    tick asked_at = 0;  ///< or when a search last found it busy
    /// The `cell::uses` that the group knows of. Any others came from elsewhere, such as a channel.
    std::uint64_t uses = 0;
    /// The part of its mailbox that a buffer has caused, and that no limit counts.
    std::uint32_t backlog = 0;
    bool leaving = false;  ///< it is being passivated, or moves
    bool is_paused = false;  ///< see `hand_over`
    std::list<entry*>::iterator place;  ///< in `by_age_`
    /// For each node, the id of the last request that it forwarded.
    std::vector<std::pair<std::string, std::uint64_t>> arrived;
  };
  struct alarm : waiting {
    keyed_group* owner = nullptr;
  };

  bool is_valid_key(const std::string& key) const noexcept;
  /// `was_held`: a group has accepted it earlier, so the mailbox's limits no longer apply.
  void serve(std::string&& key, node* x, bool was_held);
  entry* find_or_make(std::string&& key, bool ignores_capacity = false);
  void give(entry& to, node* x, bool was_held) const;
  void remake(entry& e);
  bool supervises(const entry& e) const { return child_at(e.index) == e.actor.get(); }
  void refuse(node* x, errc code, std::string why, std::uint8_t kind = 0) const;
  static bool arrives_in_order(entry& e, const call_mark& which);
  bool is_itself_idle(const entry& e) const;
  bool may_passivate(const entry& e, bool is_full = false) const;
  static bool has_ended(const entry& e);
  bool may_forget(const entry& e) const { return has_ended(e) && !holds_state(*e.key); }
  void forget(entry& e);
  bool passivate_oldest(bool is_full = false);
  bool has_memory_for(const std::string& key, const node& x);
  bool is_stalled(const std::string& key) const;
  bool admit_stalled(const std::string& key);
  void reclaim_memory();
  void on_alarm();
  void set_alarm();
  bool is_busy(const std::string& key) const;
  void start_always_on();
  void start_if_served(std::string key);
  void send_reopen(std::string key);
  void leave(entry& e);
  void on_left(entry& e, leftover* left);

  // What waits for a key's actor: keyed_buffers.cpp.
  bool holds_messages(const entry& e) const;
  bool hold(entry& e, node* x, bool was_held);
  key_buffer* find_buffer(const std::string& key) const;
  key_buffer& buffer_of(const std::string& key);
  std::list<moving_item> take_buffer(const std::string& key);
  void receive(const std::string& key, moving_item x);
  void flush(const std::string& key);
  void expire_placeholders();

  // The states of `in_memory` actors: keyed_memory.cpp.
  std::unique_ptr<memory_states> open_states(const memory_class* of, const keyed_setup& from);
  std::shared_ptr<state_place> place_for(const std::string& key);
  bool holds_state(const std::string& key) const;

  const keyed_limits limits_;
  const bool has_shards_;
  const maker make_;
  const waker wake_;  ///< null: no actor is always-on
  const std::span<const moving_codec> timer_codecs_;
  std::span<const event_type* const> actor_events_;  ///< known from the first actor on
  std::unordered_map<std::string, entry> all_;
  std::unordered_map<const cell*, entry*> leaving_;  ///< those whose `leftover` is due
  std::unordered_map<std::string, std::unique_ptr<key_buffer>> buffers_;
  std::unordered_set<std::string> blocked_;  ///< the keys whose buffers begin with a placeholder
  std::list<entry*> by_age_;  ///< the longest idle first
  std::vector<entry*> by_index_;
  entry* made_ = nullptr;  ///< the entry whose actor is being created
  std::uint32_t turn_ = 0;
  std::list<std::string> stalled_;  ///< keys that were activated while their shard was stalled
  std::atomic<bool> is_reclaim_posted_{false};
  alarm alarm_;
  const std::unique_ptr<memory_states> memory_;  ///< null: its actors are of another kind
  const std::unique_ptr<router> router_;  ///< null: there are no other nodes
};

/// Derived classes add no handlers, so all keyed groups share one dispatch.
dispatch_result dispatch_to_keyed_group(keyed_group& object, node* x, cell& here);
template <class Group>
dispatch_result dispatch_as_keyed_group(void* object, node* x, cell& here) {
  return dispatch_to_keyed_group(*static_cast<Group*>(object), x, here);
}
template <class Group>
  requires std::is_base_of_v<keyed_group, Group>
inline constexpr dispatch_function dispatch_of<Group> = &dispatch_as_keyed_group<Group>;

template <class T>
constexpr std::span<const moving_codec> timer_codecs_of() {
  if constexpr (
      requires { typename T::durable_turns; } && !requires { T::always; })
    return T::template events<timer_codecs>::all;
  else return {};
}

template <class T>
concept in_memory_actor = requires { typename T::memory_turns; };
/// Null for any other class.
template <class T>
const memory_class* memory_class_of() {
  if constexpr (in_memory_actor<T>) return T::memory_turns::class_of(static_cast<T*>(nullptr));
  else return nullptr;
}
/// Tells the node of a group that a builder has added. Throws if that lacks the store it needs.
void declare_in_memory(cell& group, const group_options& spec, const memory_class& of,
                       bool is_singleton);

/// A keyed group that knows its actor class and the constructor arguments.
template <class T, class... As>
class keyed_group_of final : public keyed_group {
 public:
  using actor_class = T;
  static constexpr bool has_inbox =
      requires { typename T::durable_turns; } && !is_queue_partition<T>;

  keyed_group_of(const keyed_setup& setup, argument_list<As...> arguments)
      : keyed_group(
            setup, requires { typename T::durable_turns; }, &make, wake(), timer_codecs_of<T>(),
            memory_class_of<T>()),
        arguments_(std::move(arguments)) {}

 private:
  static constexpr waker wake() {
    if constexpr (requires { T::always; })
      return [](cell& actor) { actor.send(new event_node<typename T::look_around>({})); };
    else return nullptr;
  }
  static void make(keyed_group& group, const std::string& key) {
    auto& self = static_cast<keyed_group_of&>(group);
    if constexpr (requires { typename T::durable_turns; }) {
      using made_by = typename T::durable_turns::template factory<T, As...>;
      made_by with_place{T::durable_turns::place_of(
                             *self.cell_, key, !requires { T::always; }),
                         {self.arguments_}};
      self.start_keyed(key, actor_type_of<T>, {&made_by::record, &with_place});
    } else if constexpr (in_memory_actor<T>) {
      self.template start_in_memory<T, T>(key, actor_type_of<T>, self.arguments_);
    } else {
      factory<T, As...> plain{self.arguments_};
      self.start_keyed(key, actor_type_of<T>, {&factory_type_of<T, As...>, &plain});
    }
  }

  argument_list<As...> arguments_;
};

/// The events that a `Group` accepts: those of its actors' `Es` that can be routed, and a
/// supervisor's.
template <class Group>
struct keyed_events {
  template <class E>
  static constexpr bool is_routed = routed_event<typename Group::actor_class, E>;

  template <class... Es>
  struct of {
    static dispatch_result dispatch(void* object, node* x, cell& here) {
      auto outcome = dispatch_result::unknown;
      if ((take_if<bare_t<Es>>(*static_cast<Group*>(object), x, outcome) || ...)) return outcome;
      if (Group::has_inbox && has_record(*x, request_node<stored_message>::as_request))
        return static_cast<Group*>(object)->take(static_cast<request_node<stored_message>*>(x));
      return actor_type_of<Group>.dispatch(object, x, here);
    }
    static constexpr std::size_t keyed = (std::size_t{is_routed<bare_t<Es>>} + ... + 0);
    static constexpr auto table = [] {
      const auto calls = actor_type_of<Group>.events;
      std::array<const event_type*, keyed + actor_type_of<Group>.events.size() + Group::has_inbox>
          all{};
      std::size_t n = 0;
      ((is_routed<bare_t<Es>> ? void(all[n++] = &event_type_of<bare_t<Es>>) : void()), ...);
      for (const event_type* each : calls) all[n++] = each;
      if constexpr (Group::has_inbox) all[n] = &event_type_of<stored_message>;
      return all;
    }();
  };

 private:
  template <class E>
  static std::string key_for(Group& group, const E& event, const call_mark* mark) {
    using actor_class = typename Group::actor_class;
    if constexpr (routed_by<actor_class, E>) return actor_class::key_for(group, event, mark);
    else return key_of(event);
  }
  template <class E>
  static bool take_if(Group& group, node* x, dispatch_result& outcome) {
    if constexpr (is_routed<E>) {
      const E* event = nullptr;
      const call_mark* mark = nullptr;
      forwarding how = forwarding::none;
      std::string key;
      if (is_same_event(x->type->event, event_type_of<E>) && x->type->kind == node_kind::event) {
        event = &static_cast<event_node<E>*>(x)->value;
        how = forwarding_of(*x);
        x->type = &event_node<E>::type_record;
      }
      if constexpr (request_event<E>)
        if (has_record(*x, request_node<E>::as_request))
          event = &static_cast<request_node<E>*>(x)->value;
      if (is_one_way_request(*x) && is_same_event(x->type->event, event_type_of<E>))
        event = &static_cast<event_node<E>&>(carried_event(*x)).value;
      if (event && x->type->kind == node_kind::request) {
        mark = static_cast<request*>(x)->mark();
        how = forwarding_of(*x);
        if (how != forwarding::none) key = mark->key;
      }
      if (event) outcome = group.take(key.empty() ? key_for(group, *event, mark) : key, x, how);
      return event;
    } else {
      return false;
    }
  }
};

template <class T, class Group>
constexpr actor_type describe_keyed() {
  using table = typename T::template events<keyed_events<Group>::template of>;
  static_assert(
      table::keyed > 0 || requires { Group::actor_class::always; },
      "coppice: none of this keyed actor's events has a key: give at least one a "
      "`static constexpr auto key = &event::field;`");
  actor_type t = actor_type_of<Group>;
  t.id = &type_id_of<T>;
  t.name = actor_type_of<T>.name;
  t.dispatch = &table::dispatch;
  t.events = table::table;
  t.forwards = true;
  t.durable = requires { typename T::durable_turns; };
  t.routes_keys = true;
  t.keyed = !requires { Group::actor_class::always; };
  return t;
}
template <class T, class Group>
inline constexpr actor_type keyed_type_of = describe_keyed<T, Group>();

}  // namespace coppice::detail
