// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/bypass_rules_private.hpp>
#include <coppice/runtime/cluster/group_hosts_private.hpp>
#include <coppice/runtime/wire/counterpart_private.hpp>

#include <atomic>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <vector>

namespace coppice {

/// The access of the actor `/coppice.groups` to the cluster, for as long as the cluster exists.
struct group_hosts::others {
  struct node {
    std::string name;
    bool near;  ///< in the same zone
    bool optional;
    std::shared_ptr<wire::peer_session> session;
  };
  struct bypass_record {
    std::atomic<bool> is_on{false};
    std::atomic<std::uint64_t> count{0};
  };

  static detail::tick in_ticks(std::chrono::steady_clock::time_point at) noexcept {
    return at.time_since_epoch() / std::chrono::milliseconds{1};
  }

  std::vector<std::string> names() const {
    std::vector<std::string> all;
    all.reserve(nodes.size());
    for (const node& each : nodes) all.push_back(each.name);
    return all;
  }
  ref<> at(const std::string& place) {
    std::lock_guard lock{guard};
    if (!actors) return {};
    const auto x = actors->address(place);
    return x ? detail_ref::make<ref<>>(x->get()) : ref<>{};
  }
  /// Rises with each session.
  std::uint32_t session_with(const std::string& name) {
    std::lock_guard lock{guard};
    const wire::counterpart* const there = actors ? actors->peer(name) : nullptr;
    if (!there) return 0;
    std::lock_guard peer_lock{there->guard};
    return there->actor_sessions;
  }
  /// The last attempt to connect has failed.
  bool is_unreachable(const std::string& name) {
    std::lock_guard lock{guard};
    const wire::counterpart* const there = actors ? actors->peer(name) : nullptr;
    return !there || there->now().unreachable;
  }
  detail::tick now() {
    const std::lock_guard lock{guard};
    return actors ? in_ticks(clock()) : 0;
  }
  detail::bypass_rules::sample sample(std::size_t peer) {
    const std::lock_guard lock{guard};
    const wire::counterpart* const there = actors ? actors->peer(nodes[peer].name) : nullptr;
    if (!there) return {};
    const wire::actor_session_ptr with = there->now().with;
    return {with && with->pending() > 0, nodes[peer].session->progress()};
  }
  bool is_ready() {
    std::lock_guard lock{guard};
    return !starved.exchange(false) && (!actors || !ready || ready());
  }
  bool reaches_store() {
    std::lock_guard lock{guard};
    return !actors || !store || store->is_reachable();
  }
  void decide(bool admitted, const std::string& cluster_store) {
    std::lock_guard lock{guard};
    if (actors && store) store->decide(admitted, cluster_store);
  }

  std::vector<node> nodes;  ///< in the config's order
  std::string self;
  std::size_t message_bytes = 0;
  std::deque<bypass_record> bypasses;  ///< by peer
  std::atomic<detail::tick> network_ran_at{0};
  std::atomic<bool> leaving{false}, left{false}, starved{false};
  std::atomic<bool> runs_any{false};  ///< replicas of a group
  std::mutex guard;
  wire::exchange* actors = nullptr;
  std::function<std::chrono::steady_clock::time_point()> clock;
  std::function<bool()> ready;
  local_store* store = nullptr;
  std::set<std::string> served_queues, served_groups;
  detail::catalog_announcement catalog;
  std::vector<detail::catalog_peer> catalog_peers;
};

}  // namespace coppice
