// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <cstdint>

/// Lets an actor of the runtime learn that one-way messages for it were lost.
namespace coppice::detail {

/// Marks the place of a loss in a mailbox. The `actor_type_of` a class that lists it must be a
/// `gap_listener_type`, whose `on_gap` decides when to send it.
struct mailbox_gap {
  using runtime_only = void;
};

struct gap_listener_type : actor_type {
  /// Any thread. `was_forwarded`: the message came from the same actor on another node.
  void (*on_gap)(cell& here, bool was_forwarded) noexcept;
};

/// The `fingerprint` of a forwarded event whose predecessor did not reach the other node.
/// `with_fingerprint` never gives it.
inline constexpr std::uint32_t follows_gap_mark = 2;

inline void report_gap(cell& to, bool was_forwarded) noexcept {
  if (to.accepts(event_type_of<mailbox_gap>))
    static_cast<const gap_listener_type&>(to.type()).on_gap(to, was_forwarded);
}
inline void report_gap(cell& to, const node& lost) noexcept {
  if (lost.type->kind == node_kind::event) report_gap(to, lost.type->sent_on == lost.type);
}

}  // namespace coppice::detail
