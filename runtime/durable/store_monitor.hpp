// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/health.hpp>

#include <cstddef>
#include <map>
#include <optional>

namespace coppice {

namespace detail {
struct poll_shards {
  using runtime_only = void;
};
}  // namespace detail

/// An actor that lets a degraded mode depend on the store. It is unhealthy while its node finds a
/// shard unreachable or full. Pass its ref in the mode's `when`. See docs/concepts/overload.md.
///
///     auto any = top.add<coppice::store_monitor>("store");
///     auto home = top.add<coppice::store_monitor>("home", 0);
///     coppice::mode no_search = top.mode({.id = "no-search", .when = {any}});
class store_monitor final : public actor<detail::poll_shards> {
 public:
  /// Watches one shard, or else all. A store without shards counts as shard 0. Opens the store, and
  /// throws `bad_result` if there is no such shard.
  explicit store_monitor(std::optional<std::size_t> shard = std::nullopt);

  void started();
  void on(const detail::poll_shards&);

 private:
  std::map<std::size_t, detail::health_signal> signals_;  ///< by shard
};

}  // namespace coppice
