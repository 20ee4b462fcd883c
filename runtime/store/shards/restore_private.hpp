// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/shards/shard_servers_private.hpp>

#include <memory>
#include <span>
#include <string>

namespace coppice::store {

/// Restores into the servers at `urls`, which become the shards of a new store. Both arguments must
/// outlive the result.
///
/// The home commits first, with a label that nodes refuse, and is labelled as serving after all
/// others have committed. A crash therefore leaves the old store, the new one, or one that no node
/// accepts and that a second restore replaces.
result<std::unique_ptr<snapshot_writer>> write_shards(shard_servers& servers,
                                                      std::span<const std::string> urls);

}  // namespace coppice::store
