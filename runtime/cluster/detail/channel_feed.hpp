// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/base/detail/event_feed.hpp>
#include <coppice/supervision/detail/event_key.hpp>
#include <coppice/supervision/spec.hpp>

#include <concepts>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

/// The actor behind a `channel_ref`.
namespace coppice::detail {

struct channel_context;

child_spec channel_spec(std::string_view id);
// These throw `bad_result`.
void declare_channel(cell& feed, const event_type& event);
void join_channel(cell& member, const cell* feed, const std::string& key);
void leave_channel(cell& member, const cell* feed, const std::string& key);

void count_missed(channel_context& channel, dead_letter_reason why) noexcept;

template <class E>
concept replies_with_done = std::same_as<typename E::reply, done>;

template <class E, class Field, class Part>
std::string channel_key_part(Field E::*, const Part& part) {
  if constexpr (std::integral<Field> && std::integral<Part>) {
    return detail::key_part_text(part);
  } else if constexpr (!std::integral<Field> &&
                       std::convertible_to<const Part&, std::string_view>) {
    return std::string{std::string_view{part}};
  } else {
    static_assert(std::is_void_v<E>,
                  "coppice: the key of `join` and `leave` must be a string or an integer, as the "
                  "event's key is");
    return {};
  }
}

/// The text that `key_of` gives for an event whose key has these values.
template <class E, class... Parts>
std::string channel_key(const Parts&... parts) {
  if constexpr (sizeof...(Parts) == std::tuple_size_v<decltype(key_members<E>())>) {
    return std::apply(
        [&](auto... field) { return joined_key({detail::channel_key_part(field, parts)...}); },
        key_members<E>());
  } else {
    static_assert(std::is_void_v<E>,
                  "coppice: `join` and `leave` take one value for each field of the event's key");
    return {};
  }
}

/// A member's copy. The member sees an ordinary event, and the channel learns if it is dropped.
template <class E>
struct member_node final : event_node<E> {
  member_node(const E& event, channel_context& from) : event_node<E>(E(event)), channel(from) {
    this->type = &record;
  }
  static node* make(const void* event, channel_context& from) {
    return new member_node{*static_cast<const E*>(event), from};
  }
  static void drop(node* x) noexcept { delete static_cast<member_node*>(x); }
  static void note_loss(const node* x, dead_letter_reason why) noexcept {
    count_missed(static_cast<const member_node*>(x)->channel, why);
  }

  static constexpr node_type record = [] {
    node_type made = event_node<E>::type_record;
    made.destroy = &drop;
    made.on_dead_letter = &note_loss;
    return made;
  }();
  channel_context& channel;
};

/// A feed that also forwards its node's events to the other nodes, and has members.
class channel_fanout {
 public:
  using member_copier = node* (*)(const void* event, channel_context& from);

  channel_fanout(const actor_base& owner, member_copier copy);
  void publish(const feed_event& event, const std::string& key, bool is_forwarded);

 private:
  channel_context& channel_;
  const member_copier copy_;
  feed_fanout feed_;
  std::vector<cell_ptr> members_;  ///< of the current event's key
};

/// The typed side of a `channel_fanout`.
template <class E>
class channel_feed final : public actor<E, interleaved<get_group_state>> {
 public:
  auto on(const E& event) {
    publish(event, false);
    if constexpr (request_event<E>) return done{};
  }
  group_state on(const get_group_state&) const { return {1, 1}; }

  static dispatch_result dispatch(void* object, node* x, cell& here) {
    if (x->type->sent_on != x->type || !is_same_event(x->type->event, event_type_of<E>))
      return handlers<E, get_group_state>::template dispatch<channel_feed>(object, x, here);
    static_cast<channel_feed*>(object)->publish(static_cast<event_node<E>*>(x)->value, true);
    return dispatch_result::done;
  }

 private:
  void publish(const E& event, bool is_forwarded) {
    fanout_.publish(feed_event::of(event), detail::key_of(event), is_forwarded);
  }

  channel_fanout fanout_{*this, &member_node<E>::make};
};

template <class E>
inline constexpr dispatch_function dispatch_of<channel_feed<E>> = &channel_feed<E>::dispatch;

}  // namespace coppice::detail
