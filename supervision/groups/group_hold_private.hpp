// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/replicas.hpp>

#include <cstdint>

namespace coppice::detail {

/// Whether a node's build may run durable actors. Unless it may, its peers get the requests.
enum class group_hold : std::uint8_t {
  none,
  undecided,  ///< without a peer, requests wait
  held_back  ///< without a peer, requests are refused
};

/// Sent to `/coppice.groups`, which passes it on to the durable groups.
struct group_hold_changed {
  group_hold to = group_hold::none;
  static constexpr auto priority = never_shed;
};

/// A durable group with a wrong store is always withdrawn, so `wrong_store` alone denotes a hold.
/// A node with a hold is never ready, so `ready` distinguishes the two kinds.
inline void set_hold(group_peers& of_durable_group, group_hold hold) noexcept {
  if (hold == group_hold::none || of_durable_group.wrong_store) return;
  of_durable_group.wrong_store = true;
  of_durable_group.withdrawn = false;
  of_durable_group.ready = hold == group_hold::undecided;
}

/// Removes what `set_hold` has added, and leaves the group withdrawn.
inline group_hold take_hold(group_peers& of_durable_group) noexcept {
  if (!of_durable_group.wrong_store || of_durable_group.withdrawn) return group_hold::none;
  const group_hold hold = of_durable_group.ready ? group_hold::undecided : group_hold::held_back;
  of_durable_group.wrong_store = of_durable_group.ready = false;
  of_durable_group.withdrawn = true;
  return hold;
}

}  // namespace coppice::detail
