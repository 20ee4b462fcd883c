// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>
#include <coppice/runtime/cluster/cluster.hpp>
#include <coppice/runtime/cluster/mode_overrides_private.hpp>
#include <coppice/runtime/cluster/peer_problems_private.hpp>
#include <coppice/runtime/wire/exchange.hpp>

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace coppice {

struct cluster_options;

namespace detail {

struct mode_update_received {};
/// What a node tells a peer for its degraded modes. Fields may be appended.
struct mode_update {
  static constexpr std::string_view name = "coppice.modes";
  std::string node;
  std::vector<mode_override> overrides{};  ///< all that the node knows; empty: the peer has them
  std::vector<shared_problem> problems{};  ///< replace those of the node's last update
  static constexpr auto priority = never_shed;
  using reply = mode_update_received;
};

/// Keeps a node's mode overrides, and applies them to its modes. In a cluster of several nodes, the
/// actor `/coppice.modes` exchanges them with its peers, together with the problems of groups and
/// queues. Thread-safe; no function blocks.
class mode_sync {
 public:
  /// Applies the overrides that the node has saved.
  mode_sync(system& home, const cluster_options& options, coppice::wire::exchange& actors);
  ~mode_sync();
  mode_sync(const mode_sync&) = delete;
  mode_sync& operator=(const mode_sync&) = delete;

  /// Subscribes to changes of the peers' status. Empty if the node has no peers.
  const ref<member_changed>& follower() const noexcept { return follower_; }

  /// Executes an operator's command, and returns the override that it made. Without `stamp`, it
  /// supersedes all overrides that this node knows. With one, it fails with `already_present` if
  /// the node knows a later override.
  result<mode_override> set(const std::string& name, mode_setting setting,
                            std::chrono::system_clock::time_point now,
                            std::optional<std::uint64_t> stamp = std::nullopt);
  std::vector<mode_override> overrides() const;

 private:
  class messenger;
  struct shared_state;
  std::shared_ptr<shared_state> state_;
  ref<member_changed> follower_;
};

}  // namespace detail
}  // namespace coppice
