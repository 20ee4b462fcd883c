// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/requests.hpp>

#include <algorithm>
#include <array>
#include <cstdint>
#include <utility>

namespace coppice::detail {

/// Decides when a node notifies a receiver's partitions, and adds up the receiver's backlog from
/// their replies and from scans. Each partition has one notification in flight at most. Pure.
///
/// A message that this node has written is *unreported* until a later reply or scan covers it.
class backlog_estimate {
 public:
  /// A commit has ended, or a scan has found rows.
  void on_rows(std::uint32_t partition, std::uint32_t unreported) noexcept {
    all_[partition].wanted = true;
    all_[partition].unreported += unreported;
  }
  /// True: the caller is to notify the partition now.
  bool begin_notification(std::uint32_t partition) noexcept {
    state& p = all_[partition];
    if (!p.wanted || p.in_flight) return false;
    p = {p.last, 0, p.unreported, false, true};
    return true;
  }
  /// Returns the messages that are no longer unreported. Null: the notification has failed.
  std::uint64_t on_reply(std::uint32_t partition, const partition_backlog* reply) noexcept {
    state& p = all_[partition];
    p.in_flight = false;
    if (reply) p.last = *reply;
    // The rows of a full queue wait in the store, where only a scan counts them.
    if (!reply || reply->is_full) p.unreported += std::exchange(p.notified, 0);
    return std::exchange(p.notified, 0);
  }

  /// The scan covers all that was written before it.
  void begin_scan() noexcept {
    for (state& p : all_) scanned_ += std::exchange(p.unreported, 0) + std::exchange(p.notified, 0);
  }
  /// `rows`: the messages in the rows that it has found. Returns as `on_reply`.
  std::uint64_t end_scan(std::uint64_t rows) noexcept {
    in_rows_ = rows;
    return std::exchange(scanned_, 0);
  }

  /// Without the unreported messages. `most`: the receiver's limit.
  std::uint64_t reported(std::uint64_t most) const noexcept {
    std::uint64_t queued = 0;
    bool is_full = false;
    for (const state& p : all_) {
      queued += p.last.messages;
      is_full = is_full || p.last.is_full;
    }
    return (is_full ? std::max(queued, most) : queued) + in_rows_;
  }
  /// Notifies the partitions that had messages again, to learn their sizes.
  void refresh() noexcept {
    for (state& p : all_) p.wanted = p.wanted || p.last.messages > 0 || p.last.is_full;
  }

 private:
  struct state {
    partition_backlog last{};
    std::uint64_t unreported = 0;
    std::uint64_t notified = 0;  ///< unreported, and covered by the notification in flight
    bool wanted = false, in_flight = false;
  };

  std::array<state, queue_lanes> all_{};
  std::uint64_t scanned_ = 0;  ///< unreported, and covered by the scan in flight
  std::uint64_t in_rows_ = 0;
};

}  // namespace coppice::detail
