// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/runtime/queue/detail/partitioned_broker.hpp>
#include <coppice/runtime/queue/detail/stream_sync.hpp>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <queue>
#include <unordered_map>
#include <vector>

namespace coppice::detail {

/// The owner's side of one stream: decides which record is delivered next, which must move to the
/// store, and which offset may be committed. Records with the same key are finished one after
/// another. Pure; the other half is `stream_ledger`.
class offset_tracker {
 public:
  using record = partitioned_broker::record;
  /// Identifies a record until it is finished.
  using handle = std::uint64_t;
  struct entry {
    record what;
    std::uint32_t key = 0;  ///< its hash, or `partition_schedule::no_key`
  };

  /// `committed`: the offset at which the broker starts.
  explicit offset_tracker(std::int64_t committed) : next_(committed) {}

  void add(record what, std::uint32_t key);
  /// The broker has no further record before `offset`.
  void reached_end(std::int64_t offset) noexcept { end_ = offset; }
  /// The store has replied. Nothing is delivered before its first reply.
  void learn(stream_state known);
  bool has_learnt() const noexcept { return known_.has_value(); }

  /// The next record to deliver. It is in flight until `handled`, `failed` or `give_back`.
  std::optional<handle> take();
  const entry& at(handle which) const { return slot_of(which); }
  /// For the delivery of a record in flight.
  delivery_progress progress() const;
  void handled(handle which);
  /// The record must move to the store, and later records with its key follow it.
  void failed(handle which);
  void give_back(handle which);

  /// The records that wait to be moved, in order. `learn` removes those that the store accepts.
  const std::deque<handle>& moving() const noexcept { return moving_; }

  /// The offset to commit: all records before it are handled or in the store.
  std::int64_t position() const noexcept;
  std::int64_t newest_ms() const noexcept { return newest_ms_; }
  bool has_open_records() const noexcept { return known_ && known_->oldest_open >= 0; }
  bool is_empty() const noexcept { return slots_.empty() && early_.empty(); }
  std::size_t in_flight() const noexcept { return in_flight_; }
  /// An estimate of the memory that the records need.
  std::size_t bytes() const noexcept { return bytes_; }

  /// Records that were read again although they had been finished, since the last call.
  std::uint64_t take_skipped() noexcept;
  /// An offset that holds another record than before. No record is accepted after it.
  std::optional<std::int64_t> reused_offset() const noexcept { return reused_; }

 private:
  enum class phase : std::uint8_t { waiting, moving, finished };
  struct slot : entry {
    handle next = 0;  ///< the next record with the same key; 0: there is none
    phase now = phase::waiting;
  };

  slot& slot_of(handle which) { return slots_[which - first_]; }
  const slot& slot_of(handle which) const { return slots_[which - first_]; }
  void admit(entry e);
  bool needs_store(const slot& s) const noexcept;
  void move_with_successors(handle which);
  void finish(handle which);

  std::optional<stream_state> known_;
  std::vector<entry> early_;  ///< received before the store's first reply
  std::deque<slot> slots_;  ///< from the oldest unfinished record on
  handle first_ = 1;
  std::unordered_map<std::uint32_t, handle> last_by_key_;
  std::priority_queue<handle, std::vector<handle>, std::greater<>> ready_;
  std::deque<handle> moving_;
  std::int64_t next_;  ///< after the highest offset that was read
  std::int64_t end_ = 0, newest_ms_ = 0;
  std::optional<std::int64_t> reused_;
  std::size_t in_flight_ = 0, bytes_ = 0;
  std::uint64_t skipped_ = 0;
};

}  // namespace coppice::detail
