// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>
#include <coppice/runtime/base/catalog_announcement_private.hpp>
#include <coppice/runtime/cluster/cluster.hpp>
#include <coppice/runtime/cluster/group_client_private.hpp>
#include <coppice/runtime/cluster/hosting_private.hpp>
#include <coppice/runtime/wire/exchange.hpp>
#include <coppice/runtime/wire/peer_session_private.hpp>
#include <coppice/supervision/groups/detail/replicas.hpp>

#include <chrono>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace coppice {

struct cluster_options;

/// A node's store, as far as placement is concerned. Called from any thread.
class local_store {
 public:
  virtual bool is_reachable() const = 0;
  /// The outcome of `group_hosts::propose_store`; it may change later.
  virtual void decide(bool admitted, const std::string& cluster_store) = 0;

 protected:
  ~local_store() = default;
};

/// Tracks which groups run on which nodes. On each node, the actor `/coppice.groups` exchanges
/// announcements with its peers and tells the local groups where else they run.
class group_hosts {
 public:
  /// A request to the actor; answered when this node has left.
  struct leave_all {
    bool leaving;
    static constexpr auto priority = detail::never_shed;
    using reply = done;
  };
  struct look_at_all {
    struct answer {
      std::vector<group_view> groups;
    };
    static constexpr auto priority = detail::never_shed;
    using reply = answer;
  };

  /// `sessions`: one for each peer, in the order of `options.nodes`.
  group_hosts(system& home, const cluster_options& options, wire::exchange& actors,
              std::vector<std::shared_ptr<wire::peer_session>> sessions);
  ~group_hosts();

  /// Subscribes to changes of the peers' status.
  const ref<member_changed>& follower() const noexcept { return follower_; }
  /// This node was starved of CPU time: prefer other nodes for a short while.
  void starved() noexcept;
  /// While `on`, this node serves no group; see `protocol_conflicts`.
  void give_way(bool on);
  bool gives_way() const noexcept;
  /// The thread that reads the links is running. `now` is by `cluster_options::now`.
  void on_network_time(std::chrono::steady_clock::time_point now) noexcept;
  /// Fills in whether that peer is bypassed.
  void describe_bypass(std::size_t peer, member& to) const noexcept;
  /// The node has reached the store with this identity; see `store_agreement`.
  void propose_store(std::string id);
  /// The ids of the queues that this node or a running peer serves.
  std::set<std::string> served_queues() const;
  /// The ids of all groups that this node or a running peer serves.
  std::set<std::string> served_groups() const;
  /// Goes to the peers with the next announcement.
  void announce_catalog(detail::catalog_announcement now);
  std::vector<detail::catalog_peer> catalog_peers() const;

  // These functions block, so do not call them in a handler. Like `drain`, but also waits until no
  // other node awaits a reply from a local group. `timeout`: one still does.
  result<void> leave(std::chrono::milliseconds deadline);
  std::vector<group_view> views(std::chrono::milliseconds deadline);

  /// Routes requests to other nodes from now on, or to this node again.
  void drain(bool on);
  bool draining() const noexcept;
  /// The drain is complete.
  bool has_left() const noexcept;

 private:
  class teller;
  struct others;
  system& home_;
  std::shared_ptr<others> others_;
  ref<member_changed> follower_;
};

}  // namespace coppice
