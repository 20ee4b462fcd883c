// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/detail/event_feed.hpp>
#include <coppice/runtime/cluster/channel_gaps_private.hpp>
#include <coppice/runtime/cluster/channel_members_private.hpp>

#include <atomic>
#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace coppice::detail {

/// One channel on one node. It lives as long as the actor system, so no restart loses its members.
struct channel_context : feed_context {
  channel_context(core& home, const std::string& path, const channel_event_type& carried);

  /// Tells the members and the observers that events may be missing; see `channel_gaps::add`.
  void report_gap(bool concerns_peers = false);

  metric_series& events;
  const std::shared_ptr<channel_backlog> backlog;
  channel_members members;
  channel_peers peers;
  channel_gaps gaps{*backlog, peers};
  std::atomic<bool> has_met_peers{false};
};

/// The channels of one actor system, by path. Thread-safe.
class channel_registry {
 public:
  static constexpr std::size_t capacity = 1'000;

  static channel_registry& of(core& home);

  result<void> declare(cell& feed, const channel_event_type& type);
  /// Null if there is no such channel.
  std::shared_ptr<channel_context> find(const std::string& path) const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::shared_ptr<channel_context>> all_;
};

/// Null unless `address` is a channel of `home`.
std::shared_ptr<channel_context> find_channel(core& home, const cell* address);

/// Registers a channel with `/coppice.groups`. The reply comes when this node and the peers that it
/// can reach know each other's channels.
struct channel_opened {
  ref<> who;
  static constexpr auto priority = never_shed;
  using reply = done;
};

}  // namespace coppice::detail
