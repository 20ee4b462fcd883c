// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/runtime/durable/detail/number_set.hpp>
#include <coppice/runtime/queue/detail/stream_sync.hpp>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// The row of a stream. Stored: fields are appended.
struct stream_row {
  std::int64_t finished = 0, newest_ms = 0;  ///< see `stream_state`
  std::uint64_t owner = 0;  ///< the process that consumes it; 0: the last one has released it
  std::int64_t suspect_until = 0;  ///< a lower offset may have killed an owner
  std::int64_t via_store_until = 0;
  std::int64_t start = -1;  ///< see `stream_state`
};

/// The row that tells where a message in the store has come from. Stored: fields are appended.
struct position_row {
  std::string stream{};
  std::int64_t offset = 0;
  std::uint32_t key = 0;
};

/// The store's side of one stream: which records are open, and what durable consumers may forget.
/// Pure; the other half is `offset_tracker`. See "With a partitioned broker" in
/// docs/internals/queues.md.
class stream_ledger {
 public:
  explicit stream_ledger(const stream_row& stored = {}) : row_(stored) {}

  const stream_row& row() const noexcept { return row_; }
  /// Applies all of the request but its records.
  void update(const stream_sync& request);
  /// Whether the record has been handled, or is already in the store.
  bool has(std::int64_t offset) const { return offset < row_.finished || open_.contains(offset); }
  void open(std::int64_t offset, std::uint32_t key);
  /// The record was handled, or its dead letter was deleted.
  void settle(std::int64_t offset, std::uint32_t key);
  /// An open record has got another key.
  void rekey(std::uint32_t from, std::uint32_t to);

  /// `departures`: the number of messages that have left the queue's partition.
  stream_state state(std::uint64_t departures);
  /// For a delivery from the store, without `origin` and `previous`.
  delivery_progress progress(std::uint64_t departures);

 private:
  using range = std::pair<std::uint64_t, std::uint64_t>;
  /// The delivery numbers from the open offset `after` to the next open or unfinished one.
  range gap_after(std::int64_t after) const;
  void report_gap_after(std::int64_t after);
  void advance(std::int64_t finished);
  std::vector<range> next_report();

  stream_row row_;
  std::set<std::int64_t> open_;
  std::map<std::uint32_t, std::uint32_t> open_by_bucket_;
  number_set unreported_;  ///< settled delivery numbers
  std::int64_t swept_ = -1;  ///< the open offset whose gap was repeated last
};

/// The streams of one partition of a queue.
struct stream_table {
  using stream = std::map<std::string, stream_ledger, std::less<>>::iterator;
  struct position {
    stream of;
    std::int64_t offset = 0;
    std::uint32_t key = 0;
  };

  std::map<std::string, stream_ledger, std::less<>> ledgers;
  std::map<std::uint64_t, position> positions;  ///< by the message's first number in the partition
  std::set<std::string> changed;  ///< streams whose rows belong into the next commit
};

}  // namespace coppice::detail
