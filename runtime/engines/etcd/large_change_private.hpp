// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/etcd/session_private.hpp>

#include <cstdint>
#include <string>

/// A change with too many rows for one etcd transaction is written in three steps:
///
/// 1. Its rows are staged, in parts, under keys that no reader looks at.
/// 2. The record is written with a note that points to the parts. This commits the change.
/// 3. The rows are moved into place in batches, in ascending key order. Each batch compares and
///    advances a progress key, so each row is placed once, however many nodes perform this step and
///    however often. The last batch deletes the note, the parts and the progress key.
///
/// A node that reads a record with a note performs step 3 first. See also `abandoned_changes`.
namespace coppice::store {

/// Returns the record's new revision, or 0 if its revision was not `expected`. `writer` is unique
/// to this process.
result<std::uint64_t> write_large_change(etcd_session& session, const change& c,
                                         std::uint64_t expected, const std::string& writer);

/// Step 3 for the change that `note` belongs to. On success all its rows have been placed, by this
/// node or another. Does nothing if the note does not exist, or no longer does.
result<void> finish_large_change(etcd_session& session, const etcd_entry& note);

}  // namespace coppice::store
