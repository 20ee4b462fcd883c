// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/shards/shard_servers_private.hpp>

#include <memory>
#include <span>
#include <string>

namespace coppice::store {

/// One consistent snapshot of all shards, as `merge_snapshots` returns it. Holds all writers for a
/// moment, and fails after three attempts. `configured` is `shards` in [store]. `not_found`: there
/// is no store.
result<std::unique_ptr<snapshot_reader>> read_shards(const std::shared_ptr<shard_servers>& servers,
                                                     std::span<const std::string> configured);

}  // namespace coppice::store
