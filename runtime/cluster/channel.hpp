// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/runtime/cluster/detail/channel_feed.hpp>
#include <coppice/supervision/children.hpp>
#include <coppice/supervision/detail/owned_subtree.hpp>

#include <concepts>
#include <string_view>
#include <type_traits>

namespace coppice {

/// The address of a channel, which `children::channel` returns: a `ref<E>` that actors of the same
/// process can also join.
///
/// A channel gives each event to the actors that have joined its key, on all nodes. It stores
/// nothing. Delivery is at most once, and in order for each sender. A member that lists
/// `missed_events` learns of losses.
///
///     struct push {
///       static constexpr std::string_view name = "gateway.push";
///       std::string to, bytes;
///       static constexpr auto key = &push::to;
///     };
///     coppice::channel_ref<push> pushes = top.channel<push>("pushes");
///
///     join(*this, pushes, "zone/north");            // in a member
///     send(pushes, push{"zone/north", "reboot"});   // on any node
///
/// See docs/concepts/channels.md.
template <class E>
class channel_ref : public ref<E> {
 public:
  channel_ref() noexcept = default;

 private:
  friend struct detail::channel_builder<E>;
  explicit channel_ref(const ref<E>& feed) noexcept : ref<E>(feed) {}
};

/// Makes `member` receive the channel's events with this key, until `leave` or the end of its
/// incarnation. Joining twice is joining once. A key with several fields takes a value for each.
///
/// Only the actor itself may call it, also in its constructor. Throws `bad_result` if the key has
/// more than 256 bytes, a limit on memberships is reached, or the channel is not this process's.
template <std::derived_from<actor_base> Actor, class E, class... Parts>
void join(const Actor& member, const channel_ref<E>& channel, const Parts&... key) {
  static_assert(Actor::address::template accepts<E>,
                "coppice: an actor that joins a channel must list the channel's event among its "
                "events");
  detail::join_channel(detail::cell_of::get(member), detail_ref::get(channel),
                       detail::given_key<E>(key...));
}

/// Ends that membership, if it exists. Events that were sent before may still arrive.
template <std::derived_from<actor_base> Actor, class E, class... Parts>
void leave(const Actor& member, const channel_ref<E>& channel, const Parts&... key) {
  detail::leave_channel(detail::cell_of::get(member), detail_ref::get(channel),
                        detail::given_key<E>(key...));
}

namespace detail {

template <class E>
inline constexpr wire_kind kind_of_class<channel_ref<E>> = wire_kind::address;
template <class E>
struct wire<channel_ref<E>, wire_kind::address> : wire<ref<E>, wire_kind::address> {};

/// The body of `children::channel`.
template <class E>
struct channel_builder {
  static channel_ref<E> add(children& to, std::string_view id) {
    if constexpr (!keyed_event<E>) {
      static_assert(std::is_void_v<E>,
                    "coppice: a channel selects its members by the event's key: give the event a "
                    "`static constexpr auto key = &event::field;`");
    } else if constexpr (wire_name<E>().empty()) {
      static_assert(std::is_void_v<E>,
                    "coppice: a channel's event goes to other nodes: give it a `static constexpr "
                    "std::string_view name`");
    } else if constexpr (request_event<E> && !replies_with_done<E>) {
      static_assert(std::is_void_v<E>,
                    "coppice: a channel's members cannot reply: remove the event's `reply`, or "
                    "make it `coppice::done`");
    } else if constexpr (!std::is_copy_constructible_v<E>) {
      static_assert(std::is_void_v<E>,
                    "coppice: each member of a channel gets a copy, so its event must be "
                    "copy-constructible");
    } else {
      refuse_in_subtree(*detail_ref::get(to.self()), "channel", id);
      const ref<E> feed = to.add<channel_feed<E>>(channel_spec(id));
      declare_channel(*detail_ref::get(feed), channel_event_type::of<E>());
      return channel_ref<E>{feed};
    }
    return {};
  }
};

}  // namespace detail
}  // namespace coppice
