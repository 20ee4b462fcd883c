// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/children.hpp>

#include <cstdint>
#include <functional>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

namespace coppice {
template <class... Es>
class singleton_actor;
}

namespace coppice::detail {

/// The events that can pass between a node and a replica's process. Both run the same build, so an
/// index identifies an event, which needs no name.
struct event_table {
  struct entry {
    const event_type* event;
    const wire_type* codec;
  };

  /// `entries.size()`: there is no such event.
  std::uint32_t index_of(const event_type* event) const noexcept;

  /// Adds the events of all refs that can be reached from a `T`, which is inside `Outer`.
  template <class T, class... Outer>
  void add_refs_in() {
    if constexpr (kind_of<T>() == wire_kind::address) add_events(static_cast<T*>(nullptr));
    else if constexpr (!one_of<T, Outer...>) add_parts<T, Outer...>(typename parts<T>::type{});
  }

  std::vector<entry> entries;

 private:
  template <class... Outer, class... Parts>
  void add_parts(types<Parts...>) {
    (add_refs_in<Parts, Outer...>(), ...);
  }
  template <class... Es>
  void add_events(ref<Es...>*) {
    (add_event<Es>(), ...);
  }
  template <class E>
  static consteval bool can_cross() {
    if constexpr (request_event<E>) return encodable<E> && encodable<typename E::reply>;
    else return encodable<E>;
  }
  template <class E>
  void add_event() {
    static_assert(can_cross<E>(),
                  "coppice: the events and replies of an isolated actor and of its refs go to "
                  "another process, so they must be encodable: see docs/concepts/types.md");
    if constexpr (can_cross<E>()) {
      if (index_of(&event_type_of<E>) < entries.size()) return;
      entries.push_back({&event_type_of<E>, &wire_record<E>::value});
      add_refs_in<E>();
      if constexpr (request_event<E>) add_refs_in<typename E::reply>();
    }
  }
};

/// An actor class with a constructor signature. It lives as long as the program.
struct isolated_class {
  using factory_user = std::function<void(factory_ref)>;

  const actor_type* own = nullptr;
  /// Decodes the constructor's arguments, and calls `use` unless that fails.
  void (*read_factory)(reader& from, const factory_user& use) = nullptr;
  event_table events{};
  // `register_isolated` sets the rest.
  std::uint64_t build = 0;
  std::size_t shared_binaries = 0;  ///< as in `core`, when the class was loaded
  std::uint32_t index = 0;
  actor_type in_node{}, in_process{};
};
const isolated_class& register_isolated(isolated_class described);

template <class T, class... As>
struct isolated_class_of {
  static void read_factory(reader& from, const isolated_class::factory_user& use) {
    factory<T, As...> made_by{};
    if (made_by.arguments.apply(
            [&](As&... as) { return (from.ok() && ... && detail::decode(from, as)); }))
      use({&factory_type_of<T, As...>, &made_by});
  }
  static const isolated_class& get() {
    static const isolated_class* const one = &register_isolated(described());
    (void)at_startup;
    return *one;
  }

 private:
  static isolated_class described() {
    isolated_class c{&actor_type_of<T>, &read_factory};
    c.events.add_refs_in<std::tuple<typename T::address, As...>>();
    return c;
  }
  /// A replica's process runs no builder, so the class registers itself before `main`.
  static const isolated_class* const at_startup;
};
template <class T, class... As>
const isolated_class* const isolated_class_of<T, As...>::at_startup = &get();

/// What the replicas of one group share.
struct isolated_group {
  cell* add_to(children& to, const actor_type& group_type) &&;

  const isolated_class& of;
  group_options spec;
  isolation_options limits;
  std::function<void(writer&)> write_arguments;
};

template <class A>
using isolated_argument =
    std::conditional_t<one_of<std::decay_t<A>, const char*, char*>, std::string, std::decay_t<A>>;

template <class... Es>
using has_notices = std::bool_constant<(runtime_only<bare_t<Es>> || ...)>;
template <class... Es>
void as_singleton(const singleton_actor<Es...>&);

template <class T>
struct isolated_builder {
  static constexpr bool needs_store =
      requires { typename T::durable_turns; } || requires(const T& x) { detail::as_singleton(x); };

  template <class... As>
  static typename T::address add(children& to, group_options spec, const isolation_options& limits,
                                 As&&... arguments) {
    constexpr bool are_encodable = (encodable<isolated_argument<As>> && ...);
    static_assert(!needs_store,
                  "coppice: a durable actor or a singleton cannot be isolated: let it ask an "
                  "isolated group instead");
    static_assert(!T::template events<has_notices>::value,
                  "coppice: an isolated actor cannot watch other actors or trap exits");
    static_assert(are_encodable,
                  "coppice: the arguments of an isolated actor go to another process, so they must "
                  "be encodable values or refs: see docs/concepts/types.md");
    static_assert(T::template events<group_words>::are_right);
    if constexpr (needs_store || !are_encodable) {
      return {};
    } else {
      auto write = [all = std::tuple<isolated_argument<As>...>{std::forward<As>(arguments)...}](
                       writer& out) {
        std::apply([&](const auto&... as) { (detail::encode(out, as), ...); }, all);
      };
      return detail_ref::make<typename T::address>(
          isolated_group{isolated_class_of<T, isolated_argument<As>...>::get(), std::move(spec),
                         limits, std::move(write)}
              .add_to(to, group_type_of<T>));
    }
  }
};

}  // namespace coppice::detail
