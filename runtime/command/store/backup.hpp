// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>

#include <string>

/// `coppice store backup` and `coppice store restore`, for all engines. Both return an exit code.
namespace coppice::command {

struct store_location {
  std::string file{};  ///< empty: the store is on the cluster's servers
  const cluster_config* cluster = nullptr;  ///< null: only the file is known
  std::string config_path{};
};

/// Writes a consistent snapshot to a new file at `path`. The store may be in use.
int back_up(const store_location& source, const std::string& path, const terminal& to);
/// Replaces the store's records with those of the backup at `path`. The nodes must be stopped.
/// `is_confirmed` accepts connections to the target that may be dead or of another cluster.
int restore(const store_location& target, const std::string& path, bool is_confirmed,
            const terminal& to);

}  // namespace coppice::command
