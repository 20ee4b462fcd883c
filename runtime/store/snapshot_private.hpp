// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>
#include <span>
#include <string>
#include <vector>

/// What an engine provides for backup and restore. All functions block, each with a deadline, and
/// use memory that does not grow with the store. Keys have no cluster prefix. Record versions are
/// not transferred: the receiving engine assigns new ones.
namespace coppice::store {

/// All records of one cluster at one point in time. Nodes may keep writing while it is read.
class snapshot_reader {
 public:
  snapshot_reader() = default;
  virtual ~snapshot_reader() = default;
  snapshot_reader(const snapshot_reader&) = delete;
  snapshot_reader& operator=(const snapshot_reader&) = delete;

  /// See `database::id`.
  virtual const std::string& id() const noexcept = 0;
  /// At least the highest result of `database::take_number` so far.
  virtual std::uint64_t last_number() const noexcept = 0;
  /// The approximate number of records, for a progress display.
  virtual result<std::uint64_t> estimate_size() = 0;
  /// The next records, a few MiB at most; each key occurs once. Empty after the last record. After
  /// an error the snapshot is incomplete and must be discarded.
  virtual result<std::vector<piece>> next() = 0;
};

/// Replaces all records of one cluster. Without a successful `commit` no node ever sees the new
/// records and the old ones remain, even if the process is killed.
class snapshot_writer {
 public:
  snapshot_writer() = default;
  virtual ~snapshot_writer() = default;
  snapshot_writer(const snapshot_writer&) = delete;
  snapshot_writer& operator=(const snapshot_writer&) = delete;

  /// No key may be added twice, and no value is empty.
  virtual result<void> add(std::span<const piece> rows) = 0;
  /// Checks that the store holds as many records as were added, makes them durable and gives the
  /// store a new identity. `take_number` then exceeds `last_number` and all its earlier results.
  virtual result<void> commit(std::uint64_t last_number) = 0;
};

}  // namespace coppice::store
