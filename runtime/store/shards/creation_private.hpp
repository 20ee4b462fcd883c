// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/shards/shard_list_private.hpp>

#include <span>
#include <string>

namespace coppice::store {

/// What a starting node does before it uses a sharded store: it creates the store if all servers
/// are empty, and otherwise checks each shard that answers, without writing. Any number of nodes
/// may call it at once, and may crash at any point.
///
/// `invalid`: the configured URLs are not those of one store. After any other error, try again.
result<shard_list> create_or_check_shards(shard_servers& servers,
                                          std::span<const std::string> configured);

}  // namespace coppice::store
