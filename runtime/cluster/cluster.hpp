// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>
#include <coppice/runtime/cluster/detail/group_event.hpp>
#include <coppice/runtime/cluster/opinion.hpp>
#include <coppice/supervision/calls.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

/// The other nodes, as an actor or a program sees them.
///
///     auto stock = cluster.at<reserve>("beta:/orders/stock");       // result<ref<reserve>>
///     auto there = cluster.find<reserve>("beta:/orders/stock", 2s);  // and it must be there now
///
/// A ref to an actor elsewhere is like any other: it is sent to, asked, watched and linked to, and
/// may be put into events.
namespace coppice {

/// A node of the cluster, in the opinion of this one.
struct member {
  std::string name;
  std::string zone;
  std::vector<std::string> roles;
  std::string address;  ///< where it listens for other nodes
  std::string http;     ///< where it serves its API; empty: nowhere
  bool self = false;
  /// Of this very node: always up.
  coppice::opinion opinion = coppice::opinion::unknown;
  std::string incarnation;  ///< 32 hexadecimal digits; empty: never met
  std::chrono::milliseconds silent_for{0};
  double phi = 0;  ///< such a silence was to be expected once in 10^phi times
  std::string reason;  ///< for the opinion
  std::chrono::milliseconds since{0};  ///< that the opinion has been so
  bool session = false;  ///< events can be sent there now, if only into a buffer
  std::uint64_t buffered_bytes = 0;  ///< sent, or waiting to be, and not confirmed
  bool absent = false;  ///< beyond its range's `min` and not running, which is normal
  bool bypassed = false;  ///< groups route around it, because it is not responding
  std::uint64_t bypasses = 0;  ///< how often that has begun
  std::string relay;  ///< the node that relays the connection to it; empty: none does
};

/// Tells an actor, see `cluster::follow`: first what is thought of each node, then each change.
struct member_changed {
  std::string node;
  std::string incarnation;
  coppice::opinion from = coppice::opinion::unknown;
  coppice::opinion to = coppice::opinion::unknown;
  std::string reason;

  /// For the quarantine. A follower that starts again is told the same with other details.
  friend auto identifying_fields(const member_changed& c) { return std::tie(c.node, c.to); }
};

/// Counted since the start, over all peers.
struct traffic {
  std::uint64_t events_sent = 0, events_received = 0;
  std::uint64_t asks_sent = 0, asks_received = 0;
  std::uint64_t sessions_begun = 0, sessions_ended = 0, reconnects = 0;
  std::uint64_t denied = 0;     ///< events that a peer may not send
  std::uint64_t malformed = 0;  ///< messages that could not be read
  std::uint64_t refused = 0;    ///< connections that were not let in
  std::uint64_t proxies = 0;    ///< actors elsewhere that this node knows
  std::uint64_t pending_asks = 0;
};

namespace wire {
class exchange;
}

/// Belongs to a node and lives as long. Any thread, handlers too, except where it says otherwise.
/// A node without a config is a cluster of its own.
class cluster {
 public:
  cluster(const cluster&) = delete;
  cluster& operator=(const cluster&) = delete;

  /// This node's name.
  const std::string& self() const noexcept;
  const std::vector<std::string>& roles() const noexcept;
  bool has_role(std::string_view role) const noexcept;
  /// The nodes that the config gives a role, in its order; this one may be among them.
  /// So may absent nodes of a range: see `members`.
  std::vector<std::string> nodes_with(std::string_view role) const;

  /// The address of an actor, `node:/path`. Nobody is asked: what is sent there waits until the
  /// node is connected and has been asked for the actor; asks fail with `stopped` when there is
  /// none, with `unknown_event` and a reason when it does not take the event. The error is
  /// `invalid` for a place that cannot be, `limit` when too many are known.
  template <class... Es>
  result<ref<Es...>> at(std::string_view place) {
    auto x = address(place);
    if (!x) return x.error();
    return detail_ref::make<ref<Es...>>(x->get());
  }

  /// The same, and blocks the calling thread until the actor has been found and accepts all of the
  /// events; one that is not there yet is waited for. Not in a handler: it would block a worker.
  template <class... Es>
  result<ref<Es...>> find(std::string_view place, std::chrono::milliseconds deadline) {
    auto x = reach(place, {&detail::event_type_of<Es>...}, deadline);
    if (!x) return x.error();
    return detail_ref::make<ref<Es...>>(x->get());
  }

  /// The ref of the replicas, keyed group or singleton at `path`, such as `/shop/carts`, for a
  /// program that does not link its class. It routes, fails over and deduplicates like the ref of a
  /// node without the group's role. Messages wait until a node has announced the group. The ref
  /// works only in this process. Throws `bad_result` for a malformed path.
  template <class... Es>
  ref<Es...> group(std::string_view path) {
    return detail_ref::make<ref<Es...>>(
        group_address(path, {detail::group_event::of<Es>()...}).value().get());
  }

  /// All nodes, this one among them, in the config's order.
  std::vector<member> members() const;
  coppice::traffic traffic() const;

  /// Sends `who` the current opinion of each node, and then each change once, until its address
  /// ends. Calling it again, as an actor should at each start, repeats only the current opinions.
  /// Up to 1,000 events wait for room in a full mailbox. Beyond 1,000 live followers, the call only
  /// logs a warning. See docs/concepts/liveness.md.
  void follow(const ref<member_changed>& who);

 private:
  friend class node;
  friend class cluster_shell_access;
  struct implementation;

  explicit cluster(std::unique_ptr<implementation> impl) noexcept;
  ~cluster();
  friend struct std::default_delete<cluster>;

  result<detail::cell_ptr> address(std::string_view place);
  result<detail::cell_ptr> group_address(std::string_view path,
                                         const std::vector<detail::group_event>& events);
  result<detail::cell_ptr> reach(std::string_view place,
                                 const std::vector<const event_type*>& events,
                                 std::chrono::milliseconds deadline);

  std::unique_ptr<implementation> impl_;
};

}  // namespace coppice
