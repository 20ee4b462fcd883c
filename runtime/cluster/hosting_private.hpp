// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/catalog_announcement_private.hpp>
#include <coppice/runtime/cluster/group_client_private.hpp>
#include <coppice/runtime/cluster/opinion.hpp>
#include <coppice/runtime/cluster/store_agreement_private.hpp>
#include <coppice/supervision/groups/detail/replicas.hpp>
#include <coppice/supervision/groups/placement_state_private.hpp>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// What nodes announce to each other about their groups, and what a node reports of them.
namespace coppice {

/// A group of actors that runs on a node.
struct hosted_group {
  std::string path;
  std::uint32_t copies = 0;
  bool is_queue = false;
  std::uint32_t max_copies = 0;  ///< that a pool can grow to
  detail::group_kind kind = detail::group_kind::unknown;
  std::uint64_t gaps = 0;  ///< of a channel, for the receiver; see `peer_gaps::announce`

  bool operator==(const hosted_group&) const = default;
};
/// A node's part in the placement of a group that it runs or calls. See `placement_member`.
struct group_placement {
  std::string path;
  std::uint64_t epoch = 0;
  bool has_role = false;
  detail::placement_state state{};
  std::uint32_t declared_rank = 0;

  bool operator==(const group_placement&) const = default;
};
struct hosting_heard {
  store_announcement store{};
  bool was_unknown = false;  ///< the receiver had no announcement, so it has sent nothing there
  bool announces = false;  ///< the receiver sends announcements too
};
/// A node's announcement of all groups that it runs. Fields may be appended.
struct hosting {
  static constexpr std::string_view name = "coppice.hosting";
  std::string node;
  std::vector<hosted_group> groups;
  bool leaving = false;  ///< the node is drained and must get no requests
  bool ready = true;  ///< false: route to it only as a last resort
  store_announcement store{};
  detail::catalog_announcement catalog{};
  std::uint64_t build = 0;  ///< see `serving_builds`
  std::uint32_t stalled_shards = 0;  ///< see `shard_stalls`
  std::vector<group_placement> placements{};
  bool shares_keys = false;  ///< see `node_context::may_have_two_owners`
  bool bypasses_self = false;  ///< see `bypass_rules`
  bool holds_bypass = false;  ///< of the receiver; see `bypass_rules::is_held`
  static constexpr auto priority = detail::never_shed;
  using reply = hosting_heard;

  bool operator==(const hosting&) const = default;
};

/// A group as a node sees it.
struct group_view {
  struct place {
    std::string node;
    std::uint32_t copies = 0;
    coppice::opinion opinion = coppice::opinion::unknown;
    bool leaving = false, ready = true;
    bool is_bypassed = false;  ///< by this group
  };
  std::string path;
  detail::group_state here;
  std::vector<place> elsewhere;
  std::uint32_t rank = 0;  ///< as this node's builder has declared it
  bool is_on_probation = false;  ///< see `ranking`
  bool has_given_up = false;  ///< see `placement_state::turn`
};

}  // namespace coppice
