// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Registries: lists of what the actors of all nodes have registered, with a copy on each node.
///
///     struct online {
///       static constexpr std::string_view name = "chat.online";
///       std::string room, user;
///       static constexpr auto key = &online::room;
///     };
///     coppice::registry_ref<online> people = top.add<coppice::registry<online>>("people");
///
///     register_entry(*this, people, online{"hall", "ada"});  // until this incarnation ends
///     auto present = find_entries(people, "hall");           // on any node
///     follow_entries(*this, people, "hall");                 // sends registry_changed<online>
///
/// See docs/concepts/registry.md.

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/runtime/cluster/detail/entry_calls.hpp>
#include <coppice/runtime/cluster/detail/given_key.hpp>

#include <concepts>
#include <cstdint>
#include <memory>
#include <string>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

namespace coppice {

namespace detail {
template <class E>
struct typed_entries;
}

/// A value that an actor has registered. `node` and `id` identify it among the current entries.
template <class E>
struct registry_entry {
  std::string node;  ///< where the actor runs
  std::uint64_t id = 0;  ///< rises with each registration in that node's process
  E value;
};

/// The address of a registry on this node. It cannot be sent to another node or process.
template <class E>
class registry_ref : public ref<> {
 public:
  registry_ref() noexcept = default;

 private:
  friend struct detail_ref;
  friend struct detail::typed_entries<E>;
  explicit registry_ref(detail::cell_ptr actor) noexcept
      : ref<>(detail_ref::make<ref<>>(actor.get())),
        list_(detail::try_entry_list(actor.get(), detail::typed_entries<E>::type())) {}

  std::shared_ptr<detail::entry_list> list_;
};

/// Tells a follower how the entries of one key have changed. Apply `removed` first.
template <class E>
struct registry_changed {
  using runtime_only = void;
  std::string registry;  ///< its path
  std::string key;
  std::vector<registry_entry<E>> added, removed;  ///< each sorted by node and id

  /// Whether the notice comes from that registry.
  bool of(const registry_ref<E>& which) const { return which.path() == registry; }
  /// For the quarantine. A follower that starts again is told the same with other entries.
  friend auto identifying_fields(const registry_changed& c) { return std::tie(c.registry, c.key); }
};

/// Lists values by key, with a copy on each node that has a registry at the same path. A value
/// lasts as long as the incarnation that has registered it. `E` needs a `name` and a `key`, and may
/// contain refs. A restart of this actor keeps all entries and followers. Add it with
/// `children::add`.
template <class E>
class registry final : public actor<detail::entry_update<E>> {
  static_assert(detail::checked_entry<E>());

 public:
  /// What `children::add` returns.
  using address = registry_ref<E>;

  /// Only for the runtime.
  detail::update_reply on(detail::entry_update<E>&& update) {
    std::vector<detail::keyed_value> added;
    added.reserve(update.added.size());
    for (detail::sent_entry<E>& each : update.added) {
      added.push_back(detail::typed_entries<E>::listed(std::move(each.value)));
      added.back().value->first_id = each.first_id;
      added.back().value->id = each.id;
      added.back().lacks_refs = each.lacks_refs;
    }
    return receiver_.receive(update.head, std::move(added));
  }

 private:
  detail::entry_receiver receiver_{*this, detail::typed_entries<E>::type()};
};

/// Registers `value` under its key, in place of this actor's earlier value with that key. The entry
/// ends with `unregister_entry`, or with the incarnation. Only the actor itself may call this, also
/// in its constructor. Throws `bad_result` beyond a limit, and then changes nothing.
template <std::derived_from<actor_base> Actor, class E>
void register_entry(const Actor& owner, const registry_ref<E>& in, std::type_identity_t<E> value) {
  using typed = detail::typed_entries<E>;
  detail::register_value(detail::cell_of::get(owner), typed::list(in),
                         typed::listed(std::move(value)));
}

/// Removes this actor's value with that key, if it has one. A key with several fields takes a value
/// for each. Only the actor itself may call this.
template <std::derived_from<actor_base> Actor, class E, class... Parts>
void unregister_entry(const Actor& owner, const registry_ref<E>& in, const Parts&... key) {
  detail::unregister_value(detail::cell_of::get(owner), detail::typed_entries<E>::list(in),
                           detail::given_key<E>(key...));
}

/// This node's copy of the key's entries, sorted by node and id. Any thread may call it, and it
/// asks no other node. Throws `bad_result` if the ref is empty.
template <class E, class... Parts>
std::vector<registry_entry<E>> find_entries(const registry_ref<E>& in, const Parts&... key) {
  using typed = detail::typed_entries<E>;
  return typed::copies(detail::find_values(typed::list(in), detail::given_key<E>(key...)));
}

/// Sends this incarnation a `registry_changed<E>` with the key's current entries, even if there are
/// none, and then their changes. A further call for the key does nothing. Only the actor itself may
/// call this, also in its constructor. Throws `bad_result` beyond a limit.
template <std::derived_from<actor_base> Actor, class E, class... Parts>
void follow_entries(const Actor& follower, const registry_ref<E>& in, const Parts&... key) {
  static_assert(Actor::template events<detail::typed_entries<E>::template has_notice>::value,
                "coppice: an actor that follows entries must list `coppice::registry_changed<E>` "
                "among its events");
  detail::follow_values(detail::cell_of::get(follower), detail::typed_entries<E>::list(in),
                        detail::given_key<E>(key...));
}

/// Ends the notices for that key, including one that is already in the mailbox. Only the actor
/// itself may call this.
template <std::derived_from<actor_base> Actor, class E, class... Parts>
void unfollow_entries(const Actor& follower, const registry_ref<E>& in, const Parts&... key) {
  detail::unfollow_values(detail::cell_of::get(follower), detail::typed_entries<E>::list(in),
                          detail::given_key<E>(key...));
}

namespace detail {

template <class E>
struct typed_entries {
  template <class... Es>
  using has_notice = std::bool_constant<one_of<registry_changed<E>, bare_t<Es>...>>;

  static entry_type type() noexcept {
    return {event_type_of<E>,
            event_type_of<registry_changed<E>>,
            event_type_of<entry_update<E>>,
            [](const listed_value& x, writer& to) { detail::encode(to, listed_as<E>::in(x)); },
            &make_notice,
            &ask_for_update<E>};
  }
  static entry_list& list(const registry_ref<E>& of) {
    return of.list_ ? *of.list_ : *detail::open_entry_list(detail_ref::get(of), type());
  }
  static keyed_value listed(E&& value) {
    std::string key = detail::key_of(value);
    return {std::move(key), std::make_shared<listed_as<E>>(std::move(value))};
  }
  static std::vector<registry_entry<E>> copies(const std::vector<listed_ptr>& values) {
    std::vector<registry_entry<E>> all;
    all.reserve(values.size());
    for (const listed_ptr& x : values) all.push_back({*x->node, x->id, listed_as<E>::in(*x)});
    return all;
  }
  static node* make_notice(notice* origin, const std::string& path, const std::string& key,
                           const entry_changes& changes) {
    return new opened_notice<registry_changed<E>>{
        {path, key, copies(changes.added), copies(changes.removed)}, origin};
  }
};

}  // namespace detail
}  // namespace coppice
