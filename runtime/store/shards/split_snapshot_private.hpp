// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/snapshot_private.hpp>

#include <memory>
#include <vector>

namespace coppice::store {

/// Writes each row of a store without shards to its owner's shard, `k/<id>/removed` to all shards,
/// and other rows to the home. Commits the shards in order, so the commit is not atomic; see
/// `write_shards`.
std::unique_ptr<snapshot_writer> split_snapshot(
    std::vector<std::unique_ptr<snapshot_writer>> shards);

}  // namespace coppice::store
