// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/snapshot_private.hpp>

#include <memory>
#include <vector>

namespace coppice::store {

/// Turns the snapshots of all shards, which must show one point in time, into that of a store
/// without shards. They may return their rows in any order, and so does the result.
///
/// It drops the adoption notes together with the rows that they list, and the rows that describe
/// one shard only: the store's own records, index statuses, epoch stamps and sweep cursors. Of any
/// other row without an owner, the lowest shard's value counts. `keep_alive` outlives the readers.
std::unique_ptr<snapshot_reader> merge_snapshots(
    std::vector<std::unique_ptr<snapshot_reader>> shards, std::shared_ptr<void> keep_alive = {});

}  // namespace coppice::store
