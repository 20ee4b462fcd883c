// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/shard_set.hpp>

#include <cstddef>
#include <functional>
#include <memory>
#include <vector>

namespace coppice {
class system;
}

namespace coppice::store {

/// Starts the actors that make the engines of several shards look like one store.
/// `is_down` tells whether a shard is unreachable or full.
std::shared_ptr<const shard_set> start_routers(coppice::system& home, std::vector<address> engines,
                                               std::function<bool(std::size_t)> is_down);

}  // namespace coppice::store
