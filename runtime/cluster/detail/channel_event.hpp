// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/detail/gap_listener.hpp>

#include <cstddef>
#include <cstdint>

namespace coppice::detail {

enum class copy_use : std::uint8_t { handler, peer, peer_after_gap };

/// A copy of a channel's event. It owns an `origin`, which learns if the copy is a dead letter.
template <class E>
struct channel_copy final : event_node<E> {
  channel_copy(const E& event, node* from, copy_use use) : event_node<E>(E(event)), origin(from) {
    this->type = &records[static_cast<std::size_t>(use)];
  }

  static constexpr node_type record_for(copy_use use) {
    node_type made = event_node<E>::type_record;
    made.destroy = [](node* x) noexcept {
      destroy(static_cast<channel_copy*>(x)->origin);
      delete static_cast<channel_copy*>(x);
    };
    made.on_dead_letter = [](const node* x, dead_letter_reason why) noexcept {
      const node* const from = static_cast<const channel_copy*>(x)->origin;
      from->type->on_dead_letter(from, why);
    };
    if (use == copy_use::handler) return made;
    made.sent_on = &records[static_cast<std::size_t>(use)];
    made.hash = nullptr;
    made.fingerprint = use == copy_use::peer ? 0 : follows_gap_mark;
    return made;
  }
  // NOLINTNEXTLINE(*-avoid-c-arrays): the records refer to themselves
  static const node_type records[3];

  node* const origin;
};

template <class E>
constinit const node_type channel_copy<E>::records[]{
  // NOLINT(*-avoid-c-arrays)
    record_for(copy_use::handler), record_for(copy_use::peer),
    record_for(copy_use::peer_after_gap)};

/// What a channel does with its events, without their type.
struct channel_event_type {
  template <class E>
  static channel_event_type of() {
    return {
        event_type_of<E>,
        [](const void* x) { return sizeof(E) + detail::held_by(*static_cast<const E*>(x)); },
        [](const void* x) -> const void* { return new E(*static_cast<const E*>(x)); },
        [](const void* x) { delete static_cast<const E*>(x); },
        [](const void* x, node* origin, copy_use use) -> traced_node* {
          return new channel_copy<E>{*static_cast<const E*>(x), origin, use};
        },
        [](const node* x) -> const void* { return &static_cast<const event_node<E>*>(x)->value; },
        []([[maybe_unused]] const void* x) -> std::uint64_t {
          if constexpr (has_payload_hash<E>) return detail::payload_hash(*static_cast<const E*>(x));
          else return 0;
        },
        &owned_span::below_current<E>};
  }

  const event_type& event;
  std::size_t (*bytes)(const void* value);
  const void* (*clone)(const void* value);
  void (*destroy_clone)(const void* value);
  /// Makes a `channel_copy`. If that throws, the caller keeps `origin`.
  traced_node* (*copy)(const void* value, node* origin, copy_use use);
  const void* (*value_in)(const node* envelope);
  std::uint64_t (*hash)(const void* value);
  owned_span (*new_span)() noexcept;
};

}  // namespace coppice::detail
