// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>

namespace coppice::detail {

/// The sizes of batches, pages and caches. No guarantee depends on them, so the simulation shrinks
/// them to reach the code for large backlogs with a few messages. Each is at least 1.
struct internal_limits {
  // Durable actors:
  std::size_t outbox_row_bytes = std::size_t{256} << 10;  ///< a larger row is closed
  /// With this much in the outbox, further messages wait in the mailbox for the next commit.
  std::size_t staged_outbox_bytes = std::size_t{4} << 20;
  // The partitions of queues and inboxes:
  std::size_t block_bytes = std::size_t{256} << 10;  ///< a larger block is closed
  /// Other blocks are read when their messages are due for delivery.
  std::size_t cached_block_bytes = std::size_t{1} << 20;
  /// Above this many ranges of acknowledged messages, the oldest block with gaps is rewritten.
  std::size_t block_gaps = 200;
  std::uint32_t rows_per_load = 10'000;  ///< in one page, when a partition opens
  /// A scan for outbox rows grows from these minimums while all its rows are adopted. Most rows in
  /// a scan for reminders may not be due yet.
  std::uint32_t message_rows_per_scan = 100, reminder_rows_per_scan = 8;
  std::uint32_t rows_added_to_scan = 900;  ///< the most by which it grows
  std::uint32_t early_deliveries = 60'000;  ///< uncommitted outcomes, besides `max_in_flight`
  // Jobs that delete or rewrite stored data. A job may have lower limits of its own.
  std::uint32_t background_rows = 1'000;  ///< in one page
  std::int64_t background_interval_ms = 3'600'000;  ///< between two passes
};

}  // namespace coppice::detail
