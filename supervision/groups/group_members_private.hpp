// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/replicas.hpp>
#include <coppice/supervision/groups/placement_state_private.hpp>

#include <cstdint>
#include <map>

/// What a group and `/coppice.groups` tell each other about placement.
namespace coppice::detail {

struct group_members {
  struct host {
    ref<> group;
    std::uint32_t stalled_shards = 0;  ///< see `shard_stalls`
  };

  placement_view view;
  std::map<std::uint32_t, host> hosts;  ///< the other members with the role, by their number
};

/// The state that the node has to announce for a group.
struct group_placed {
  group_ref who;
  placement_state state;
  static constexpr auto priority = never_shed;
};

}  // namespace coppice::detail
