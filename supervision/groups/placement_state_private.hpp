// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <string>
#include <vector>

/// The inputs of `placement`: what each node has announced about one group.
namespace coppice::detail {

/// What a node does about a singleton. Sent between nodes, so values may only be appended.
///
///     none --> waiting --> running <--> releasing --> none
enum class singleton_claim : std::uint8_t {
  none,
  waiting,  ///< for the lease; a durable singleton skips this
  running,
  releasing,  ///< it is being handed over
};

/// The groups that route around a peer which is not responding. Each level includes the previous.
enum class bypass_level : std::uint8_t { none, replicas, durable };

/// A node's part in the placement of one group. Sent between nodes, so fields may only be appended.
struct placement_state {
  std::uint64_t life = 0;  ///< the group's first epoch on that node
  std::uint64_t version = 0;  ///< of its `key_list`; a higher one makes the members check again
  singleton_claim claim = singleton_claim::none;
  std::uint64_t generation = 0;  ///< of two nodes that run a singleton, the higher one keeps it
  std::uint32_t reach = 0;  ///< for a singleton: the nodes that this one reaches, including itself
  bool lacks_holder = false;  ///< it reaches no node that runs the singleton
  bool has_started = false;  ///< the singleton, on this node, and has kept running
  /// Above zero, the node could not start the singleton, and comes after those with a lower number.
  /// The first time that the singleton then starts elsewhere, it is zero again.
  std::uint32_t turn = 0;
  /// By partition of a queue, how often this node has closed it for its owner, modulo 256.
  std::vector<std::uint8_t> closed{};
  /// The host's rank counts in full; see `ranking`. This lasts for as long as the group runs there.
  bool is_established = false;
  /// The hosts on probation that have stayed up for long enough, as this node has seen them.
  std::vector<std::uint64_t> approved{};

  bool operator==(const placement_state&) const = default;
};

/// A reachable node that runs or calls the group.
struct placement_member {
  std::uint32_t node = 0;  ///< 0 for this node, and otherwise 1 + the peer's index
  std::string name{};
  std::uint64_t epoch = 0;  ///< changes when the group starts there, and with each drain or undrain
  bool has_role = false;
  bool is_withdrawn = false;  ///< it has the role, but no store, or its build is held back
  bool is_drained = false;
  bool is_ready = true;
  bool is_suspect = false;
  bypass_level bypass = bypass_level::none;
  bool is_responding = false;  ///< it is bypassed only because it keeps relapsing
  std::uint32_t rank = 0;
  placement_state state{};  ///< `placement` ignores it for this node

  bool is_host() const noexcept { return has_role && !is_withdrawn && !is_drained; }
  bool has_given_up() const noexcept { return state.turn > 0; }
};

struct placement_view {
  std::vector<placement_member> members{};  ///< this node first
  bool has_met_peers = false;  ///< each peer has announced its groups, or is unreachable
  bool is_held_back = false;  ///< this node must not run the group even as a last resort
  std::uint32_t reach = 1;
};

}  // namespace coppice::detail
