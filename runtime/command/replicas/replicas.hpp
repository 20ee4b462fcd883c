// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/command/up.hpp>

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

/// The commands for a store with `replicas`; see docs/operating/replicas.md.
namespace coppice::command {

/// Runs one member's etcd until SIGTERM or SIGINT. Starts it again when it ends, hangs or
/// loses its directory.
int serve_member(const cluster_config& config, const std::string& config_path, std::size_t number,
                 const terminal& to);

/// Makes a running member the only one, after the others' data is lost. They then join it.
int recover_member(const cluster_config& config, std::size_t number, bool is_confirmed,
                   const terminal& to);

/// The members of this machine that are not running yet. Fails if one of them cannot start.
result<std::vector<up_process>> member_processes(const cluster_config& config,
                                                 const std::string& config_path);

/// For a backup or restore: if all members are local and stopped, they run while the result exists.
/// Fails if a member of another cluster answers at one of their addresses.
result<std::shared_ptr<void>> run_stopped_members(const cluster_config& config,
                                                  const std::string& config_path);

/// For `coppice config check`: see `store::check_store_directory`. Empty for any other store.
result<std::string> check_replicated_store(const cluster_config& config);

/// Asks the members now. Empty if all serve, or if the store has no `replicas`.
std::string missing_members(const cluster_config& config);

}  // namespace coppice::command
