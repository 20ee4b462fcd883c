// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <atomic>
#include <cstdint>
#include <numeric>
#include <set>

namespace coppice::detail {

/// The builds that may handle this node's queued messages: its own, and those of the peers that run
/// one of its groups. Tells when a deployment has ended. Pure. One thread calls `observe`, and any
/// thread may read.
class serving_builds {
 public:
  /// How long the builds must stay the same to be settled. Several builds usually mean a rolling
  /// restart, during which a message may still reach the old one.
  static constexpr tick single_build_ms = 1'000, mixed_builds_ms = 30'000;

  /// Call it before the node starts its tree.
  void set_own(std::uint64_t build, bool has_peers) noexcept {
    own_ = build;
    id_ = build;
    is_settled_ = !has_peers;
  }
  /// 0: the actor system does not run in a node.
  std::uint64_t own() const noexcept { return own_; }

  /// Called periodically in a cluster. `builds`: those of the peers.
  void observe(std::set<std::uint64_t> builds, bool is_ready, tick now) {
    builds.insert(own_);
    // The count is added because a system without a node has the build 0.
    const std::uint64_t sum =
        std::accumulate(builds.begin(), builds.end(), std::uint64_t{builds.size() - 1});
    if (sum != id_ || !is_ready || changed_at_ == 0) changed_at_ = now;
    is_settled_ = now - changed_at_ >= (builds.size() == 1 ? single_build_ms : mixed_builds_ms);
    id_ = sum;
  }

  /// Identifies the set of builds. It is stored, and equal on all nodes that see the same builds.
  std::uint64_t id() const noexcept { return id_; }
  bool is_settled() const noexcept { return is_settled_; }

 private:
  tick changed_at_ = 0;
  std::atomic<std::uint64_t> own_{0}, id_{0};
  std::atomic<bool> is_settled_{false};
};

}  // namespace coppice::detail
