// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/queue/broker/offset_tracker_private.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

namespace coppice::detail {

/// One stream from its assignment to its release: decides when to ask the store, what to commit,
/// when to pause, and when a revoked stream is given up. Pure.
class stream_owner {
 public:
  /// How long a revoked stream waits for its deliveries, and then for the store.
  static constexpr tick delivery_wait = 10'000, release_wait = 2'000;

  stream_owner(std::int64_t committed, tick now)
      : records(committed),
        start_(committed),
        committed_(committed),
        synced_(committed),
        assigned_at_(now) {}

  /// The request to send now, if any, without its addresses and records. `synced` or `sync_failed`
  /// must follow it.
  std::optional<stream_sync> begin_sync(tick now);
  /// `offered`: the number of records in the request. Returns the offset to which the broker must
  /// go back if it has started beyond the store's progress, as it does after a restore.
  std::optional<std::int64_t> synced(stream_state known, std::size_t offered, tick now);
  void sync_failed(tick now);
  /// See `fetched::log_starts`.
  void on_log_start(std::int64_t offset) noexcept { log_start_ = offset; }
  /// The offsets between the store's progress and the start of the log, once. Kafka cannot report
  /// them if it has forgotten the group's offset.
  std::optional<std::pair<std::int64_t, std::int64_t>> take_loss() noexcept {
    if (claimed_at_ <= 0 || log_start_ <= claimed_at_) return std::nullopt;
    return std::pair{claimed_at_, std::exchange(log_start_, 0)};
  }

  /// The offset to commit, if it has changed.
  std::optional<std::int64_t> next_commit();
  /// Whether to pause or resume, if that has changed. `share`: the bytes that it may buffer.
  std::optional<bool> next_pause(std::size_t share);

  /// Starts no more deliveries, and gives up those in flight at `deadline`.
  void revoke(tick deadline);
  bool is_revoked() const noexcept { return revoked_until_.has_value(); }
  bool is_released(tick now) const noexcept;

  offset_tracker records;

 private:
  std::optional<stream_sync::step> due_step(tick now) const;

  std::int64_t start_;
  std::int64_t claimed_at_ = 0, log_start_ = 0;  ///< the store's progress at the claim; 0: unknown
  std::int64_t committed_, synced_;  ///< the positions that the broker and the store were told
  const tick assigned_at_;
  tick next_update_ = 0, next_try_ = 0;
  std::optional<stream_sync::step> syncing_;
  std::int64_t syncing_position_ = 0;
  std::optional<tick> revoked_until_;
  bool paused_ = false, released_ = false;
};

}  // namespace coppice::detail
