// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/store/servers_private.hpp>

#include <memory>
#include <string>

/// How commands reach a cluster's store without a node.
namespace coppice::command {

/// The options of the first node whose store certificates this user can read on this machine.
result<store::server_options> local_store_servers(const cluster_config& config);

/// Opens one consistent snapshot of all shards. `servers` must outlive the result.
result<std::unique_ptr<store::snapshot_reader>> read_snapshot(store::server_options& servers);

/// The `database::id` of the store that the cluster file names. Creates nothing. Fails with
/// `not_found` if there is no store, and with `running` if a process that cannot be asked has the
/// file open.
result<std::string> store_identity(const cluster_config& config, const std::string& config_path);

}  // namespace coppice::command
