// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store/store_access_private.hpp>

#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/member_directory_private.hpp>
#include <coppice/runtime/store/shards/backup_private.hpp>
#include <coppice/runtime/store/shards/engine_servers_private.hpp>
#include <coppice/runtime/store/shards/shard_list_private.hpp>
#include <coppice/runtime/store/sqlite/backup_socket_private.hpp>
#include <coppice/runtime/store/sqlite/snapshot_private.hpp>

#include <unistd.h>

#include <optional>

namespace coppice::command {

result<store::server_options> local_store_servers(const cluster_config& config) {
  std::optional<error> first_problem;
  const auto readable = [&](const std::string& path) {
    if (path.empty() || ::access(path.c_str(), R_OK) == 0) return true;
    if (!first_problem) first_problem = file_error(path, "read the file");
    return false;
  };
  for (const node_config& node : config.nodes) {
    auto servers = store_servers(config, node.name);
    if (!servers || !readable(servers->ca) || !readable(servers->certificate) ||
        !readable(servers->key))
      continue;
    if (const auto engine = store_engine(servers->url); engine && servers->has_replicas)
      if (const auto own =
              store::check_store_directory(config.store, *(*engine)->members, *servers);
          !own)
        return own.error();
    return std::move(*servers);
  }
  if (!first_problem) return error{errc::invalid, "the cluster file has no `url` in [store]"};
  return error{
      errc::invalid,
      "no node's [store] certificates are readable here; run this command on a node's machine: " +
          first_problem->why()->what};
}

result<std::unique_ptr<store::snapshot_reader>> read_snapshot(store::server_options& servers) {
  if (!servers.shards.empty())
    return store::read_shards(std::make_shared<store::engine_servers>(servers), servers.shards);
  const auto engine = store_engine(servers.url);
  if (!engine) return engine.error();
  return (*engine)->read_snapshot(servers);
}

result<std::string> store_identity(const cluster_config& config, const std::string& config_path) {
  if (!config.store.url.empty()) {
    auto servers = local_store_servers(config);
    if (!servers) return servers.error();
    if (!servers->shards.empty()) {
      store::engine_servers shards{*servers};
      const auto list = store::read_shard_list(shards, servers->shards);
      if (!list) return list.error();
      return list->shards.front().id;
    }
    const auto snapshot = read_snapshot(*servers);
    if (!snapshot) return snapshot.error();
    return (*snapshot)->id();
  }
  // The file comes first: a listening process may still hold one that was deleted or replaced.
  const std::string file = store_file(config, config_path);
  const auto unused = store::sqlite_reader::open(file);
  if (unused) return (*unused)->id();
  if (unused.error().code() == errc::running)
    if (auto id = store::request_store_id(file)) return id;
  return unused.error();
}

}  // namespace coppice::command
