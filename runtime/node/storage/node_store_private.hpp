// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/cluster/group_hosts_private.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/node/storage/member_monitor_private.hpp>
#include <coppice/runtime/store/detail/store.hpp>
#include <coppice/runtime/store/health_private.hpp>
#include <coppice/runtime/store/servers_private.hpp>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

namespace coppice {

class node_shards;
namespace wire {
class socket_watch;
}

/// The store of a node's durable actors: a file or servers. It is opened when the first durable
/// actor is added, so a node without any needs no store.
class node_store final : public local_store {
 public:
  /// `servers`, if set, replaces the file. `engines` must outlive this object.
  node_store(coppice::system& home, std::string file, std::optional<store::server_options> servers,
             detail::engine_list engines,
             std::function<void(bool warning, const std::string&)> log);

  /// Returns the engine of this process or, if several nodes share a file, a client of the store
  /// process. Throws `bad_result` if the file cannot be used.
  store::address engine();
  /// Opens the store now if this process would have to migrate its file. Call it before the tree
  /// starts, whose deadlines do not allow for a migration.
  void migrate_file();

  // None of these blocks.
  bool is_open() const noexcept { return open_; }
  /// With shards, the home's.
  const store::health& health() const noexcept { return *health_; }
  struct shard_view {
    std::string location;  ///< its current URL, without a password
    std::shared_ptr<const store::health> health;
  };
  /// By number. Empty if the store has no shards, or is not open.
  std::vector<shard_view> shards() const;
  std::vector<store::member_status> members() const { return monitor_.members(); }
  std::string member_difference() const { return monitor_.difference(); }
  /// The file's path, or the servers' URL without a password.
  std::string location() const;
  /// Empty if the node needs no store, or has reached the cluster's.
  std::string why_not_ready() const;
  /// Whether the node's store is not the one that its peers use.
  bool is_refused() const;
  /// Calls `then` once, on any thread, as soon as `why_not_ready` is empty.
  void when_ready(std::function<void()> then);
  bool is_reachable() const override;
  void decide(bool admitted, const std::string& cluster_store) override;

  // In a cluster of several nodes, set these before calling `engine`.
  group_hosts* peers = nullptr;
  std::shared_ptr<wire::socket_watch> watch{};
  /// Why the nodes cannot share a store with this configuration; empty if they can.
  std::string objection{};
  /// The table [store], if it has `replicas`.
  std::optional<store_config> replicated{};
  /// How long a singleton's lease lasts without renewal.
  std::chrono::milliseconds lease_duration{5'000};
  /// Called once a second, on another thread, while `engine` opens a large file.
  std::function<void()> keep_alive{};

 private:
  store::address open();

  coppice::system& home_;
  const std::string file_;
  const std::optional<store::server_options> servers_;
  const detail::engine_list engines_;
  const std::function<void(bool, const std::string&)> log_;
  std::mutex engine_mutex_;
  store::address engine_;
  const std::shared_ptr<store::health> health_;
  std::shared_ptr<node_shards> shards_;  ///< null: the store has no shards
  std::atomic<bool> open_{false};
  member_monitor monitor_;
  mutable std::mutex verdict_mutex_;  ///< protects the following members
  std::string refusal_;
  std::function<void()> when_ready_;
};

inline constexpr const char* how_to_migrate =
    "To migrate to another store: stop all nodes, run `coppice store backup FILE` with the old "
    "[store], "
    "change [store], run `coppice store restore FILE`, and start the nodes "
    "(docs/operating/migration.md)";

/// The engine for `url` in [store], with the URL checked. The error is a whole sentence.
result<const detail::engine*> store_engine(const std::string& url, detail::engine_list listed = {});
/// The node's options for the store servers; empty if the cluster file names none. Throws
/// `bad_result` for `shards` that a cluster file could not have.
std::optional<store::server_options> store_servers(const cluster_config& config,
                                                   const std::string& node);
/// The validation error for a cluster on several machines that configures no store; otherwise
/// empty.
std::string store_objection(const cluster_config& config);
/// See `node_options::data`.
std::string store_file(const node_options& options);
/// `file` in [store]; by default `<cluster>.db` in the directory of the cluster file.
std::string store_file(const cluster_config& config, const std::string& config_path);

}  // namespace coppice
