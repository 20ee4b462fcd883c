// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/channel_gaps_private.hpp>

#include <coppice/actors/detail/notify_private.hpp>
#include <coppice/runtime/cluster/channel_member_private.hpp>

#include <utility>

namespace coppice::detail {

void channel_gaps::add(bool concerns_peers) {
  const std::lock_guard lock{mutex_};
  ++members_.gaps;
  if (!feed_) {
    has_later_loss_ = true;
    if (concerns_peers) peers_.add_gap();
    return;
  }
  (has_marker_ ? later_concerns_peers_ : concerns_peers_) |= concerns_peers;
  if (std::exchange(has_marker_, true)) has_later_loss_ = true;
  else notify(*feed_, mailbox_gap{});
}

void channel_gaps::on_started(cell& feed) {
  std::unique_lock lock{mutex_};
  feed_ = &feed;
  if (!std::exchange(has_later_loss_, false)) return;
  lock.unlock();
  tell_members();
}

void channel_gaps::on_marker() {
  std::unique_lock lock{mutex_};
  if (std::exchange(concerns_peers_, std::exchange(later_concerns_peers_, false))) peers_.add_gap();
  has_marker_ = std::exchange(has_later_loss_, false);
  if (has_marker_) notify(*feed_, mailbox_gap{});
  lock.unlock();
  tell_members();
}

/// The channel may never start again, so the members are told now.
void channel_gaps::on_stopped() {
  std::unique_lock lock{mutex_};
  ++members_.gaps;
  feed_ = nullptr;
  if (concerns_peers_ || later_concerns_peers_) peers_.add_gap();
  has_marker_ = has_later_loss_ = concerns_peers_ = later_concerns_peers_ = false;
  lock.unlock();
  tell_members();
}

void channel_gaps::tell_members() const {
  for (const auto& member : members_.members()) member->on_channel_gap();
}

}  // namespace coppice::detail
