// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/store/database_private.hpp>
#include <coppice/runtime/store/snapshot_private.hpp>

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

/// What the engines for remote servers, etcd and PostgreSQL, have in common.
namespace coppice::store {

namespace pg {
class host_resolver;
}

struct server_options {
  std::string url;  ///< as in the cluster file
  secret password{};  ///< read at each connection
  std::string ca{}, certificate{}, key{};  ///< paths of PEM files; `ca` enables TLS
  std::string cluster;  ///< the cluster's name; several clusters may share the servers
  std::size_t nodes = 1;  ///< the number of nodes in the cluster
  bool maintenance = true;  ///< see `store_config::maintenance`
  bool has_replicas = false;  ///< Coppice runs these servers
  std::optional<bool> require_standby{};  ///< see `store_config::require_standby`
  /// `shards` in [store], if it lists several; `url` is then the home's. Engines ignore it.
  std::vector<std::string> shards{};
  /// Receives problems that fail no request, such as a refused compaction. May be empty.
  std::function<void(const std::string&)> warn{};
  /// Receives the number of records so far while an etcd snapshot is downloaded, which happens in
  /// the first call of `snapshot_reader::next`. May be empty.
  std::function<void(std::uint64_t)> progress{};

  // State that is carried over to the next connection.

  /// The store's identity when it was first opened, which must not change. Empty: it has not been
  /// opened yet, and is created if it does not exist.
  std::string id{};
  std::chrono::milliseconds timeout{0};  ///< for a response from a connected server
  std::size_t next_server = 0;
  std::string servers_id{};  ///< the server cluster's id, which changes when a backup is restored
  std::uint64_t restored = 0;  ///< how often that has changed
  std::string me{};  ///< a name that is unique to this process
  /// etcd keeps overwritten values until it is compacted, and they count against a quota of 2 GiB.
  static constexpr std::size_t compacted_after = std::size_t{64} << 20;
  /// Bytes written since the last compaction. That is unknown at startup, so the first change
  /// triggers a compaction; otherwise short-lived programs would fill etcd.
  std::size_t written = compacted_after;
  /// When to look next whether a full etcd has room.
  std::chrono::steady_clock::time_point full_until{};
  /// When each kind of warning may be repeated.
  std::map<std::string, std::chrono::steady_clock::time_point> quiet_until{};
  std::stop_token stop{};  ///< see `database::stop`
  std::uint64_t timeline = 0;  ///< of the last PostgreSQL primary; 0: unknown
  std::uint64_t revision = 0;  ///< the highest that etcd has reported
  bool replaces_records = false;  ///< a restore into etcd may delete the records that it finds
  std::shared_ptr<pg::host_resolver> resolver{};  ///< has the last addresses of PostgreSQL's hosts
};

/// The format and identity of a cluster's store, on any kind of server.
struct store_mark {
  static constexpr std::uint64_t format = 1;
  /// Of one shard among several, whose `id` is a `shard_label`.
  static constexpr std::uint64_t shard_format = 2;
  std::uint64_t written_as = format;
  std::string id{};  ///< random
};

/// Why this build cannot use the store's format. Empty if it can.
std::string check_store_format(const store_mark& found);
/// Why this build cannot use the store, or that its identity has changed. Empty if it is usable. A
/// shard is usable only if `to.id` names it.
std::string check_mark(const store_mark& found, const server_options& to);

struct server_list {
  std::string user;
  std::vector<std::string> all;  ///< host and port of each
};
/// The user and the servers that `detail::parse_url` finds. Empty for a malformed URL.
server_list servers_in(std::string_view url);

/// The number of leading changes that repeat no key and fit into `max_bytes`; at least one.
std::size_t without_repeats(std::span<const change> all, std::size_t max_bytes);
/// The last row for each key, which is the one that takes effect.
std::vector<const piece*> last_of_each(const std::vector<piece>& all);

}  // namespace coppice::store
