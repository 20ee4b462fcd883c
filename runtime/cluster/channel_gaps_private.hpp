// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/channel_backlog_private.hpp>
#include <coppice/runtime/cluster/channel_peers_private.hpp>

#include <mutex>

namespace coppice::detail {

/// Reports the losses that occur before a channel has handled the event, so that the key is
/// unknown. A `mailbox_gap` keeps their place among the channel's events. Thread-safe.
///
/// Each report visits all members, so only one such marker waits at a time. The losses meanwhile
/// share the next one.
class channel_gaps {
 public:
  channel_gaps(channel_backlog& members, const channel_peers& peers) noexcept
      : members_(members), peers_(peers) {}

  /// `concerns_peers`: the event had yet to be forwarded.
  void add(bool concerns_peers);

  // These are for the channel's actor.
  void on_started(cell& feed);
  void on_marker();
  void on_stopped();

 private:
  void tell_members() const;

  channel_backlog& members_;
  const channel_peers& peers_;
  std::mutex mutex_;
  cell* feed_ = nullptr;  ///< null: it is stopped
  bool has_marker_ = false, concerns_peers_ = false;
  bool has_later_loss_ = false, later_concerns_peers_ = false;  ///< after the marker, or the stop
};

}  // namespace coppice::detail
