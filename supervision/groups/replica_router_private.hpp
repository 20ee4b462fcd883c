// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/balancer.hpp>
#include <coppice/supervision/groups/forwarded_ask_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Routes a group's events, and queues requests while no replica is free. Local replicas are
/// preferred. A request from another node is never forwarded again; that node chooses where to
/// retry.
class group::router {
 public:
  router(group& of, std::uint32_t copies, std::uint32_t in_hand);
  ~router();

  void route_event(node* event);
  void route_event(request* x);
  /// Requeues a returned request at the front, because it has already waited.
  void came_back(const routed_request& x, std::size_t from_place);
  /// Called when a request was answered at `place` while others are waiting.
  void answered(std::size_t place);
  /// Routes the waiting requests in order, as long as a replica is free.
  void serve();
  void update_nodes(group_peers&& elsewhere);
  group_state state();

 private:
  struct alarm : waiting {
    router* owner = nullptr;
  };
  struct remote_group {
    group_peer at;
    tick backoff_until = 0;
    std::uint32_t refusals = 0;  ///< consecutive; limits the node to one request until it replies
  };

  cell* copy_at(std::size_t i) const { return group_.child_at(static_cast<child_index>(i)); }
  std::size_t place_of(const remote_group& r) const { return copies_ + r.at.node; }
  void refresh_candidates();
  std::size_t choose_for(bool may_leave);
  bool any_runs() const;
  bool all_wait(const request& x, const group_peer& there) const;
  bool try_route(const routed_request& x);
  void refuse(request* x, errc code, std::string why) const;
  void enqueue_request(const routed_request& x, std::int64_t place);
  void set_alarm();
  void on_alarm();
  void tell_if_empty();
  std::string why_none() const;

  group& group_;
  const cell_ptr registry_;  ///< `/coppice.groups`; null: the node has no peers
  const std::shared_ptr<group_ledger> ledger_;
  const std::uint32_t in_hand_;  ///< the limit of requests in flight per replica; zero: unlimited
  const std::size_t copies_;
  std::vector<remote_group> elsewhere_;
  std::vector<candidate> all_;  ///< a snapshot of the local replicas, then of `elsewhere_`
  std::uint32_t drained_ = 0;  ///< the number of other, drained nodes that run the group
  bool leaving_ = false;  ///< this node is drained
  bool told_empty_ = false;
  std::minstd_rand random_;
  std::map<std::int64_t, routed_request> wait_queue_;  ///< by position, lowest first
  std::size_t forwardable_ = 0;  ///< waiting requests that may go to another node
  std::set<std::pair<tick, std::int64_t>> due_;  ///< deadlines of waiting requests, with positions
  alarm alarm_;
};

}  // namespace coppice::detail
