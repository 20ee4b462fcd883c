// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/member_api_private.hpp>
#include <coppice/runtime/store/shards/shard_servers_private.hpp>

#include <memory>
#include <string>

/// The entry points of the etcd engine; see `detail::engine`.
namespace coppice::store {

result<std::unique_ptr<database>> open_etcd(server_options& to);
result<std::unique_ptr<snapshot_reader>> read_etcd_snapshot(server_options& to);
result<std::unique_ptr<snapshot_writer>> write_etcd_snapshot(server_options& to);
extern const member_api etcd_members;

result<std::unique_ptr<snapshot_hold>> prepare_etcd_hold(server_options& to);
result<std::unique_ptr<snapshot_writer>> write_etcd_shard(server_options& to,
                                                          const std::string& next);
extern const shard_api etcd_shards;

}  // namespace coppice::store
