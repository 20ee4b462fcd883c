// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/store/shards/move_private.hpp>

#include <string>

namespace coppice::command {

/// `coppice store move`. Returns an exit code.
int move_store_shard(const cluster_config& config, const std::string& config_path,
                     store::move_request request, const terminal& to);

}  // namespace coppice::command
