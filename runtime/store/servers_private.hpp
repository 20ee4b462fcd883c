// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/store/database_private.hpp>
#include <coppice/runtime/store/snapshot_private.hpp>

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

/// Stores on servers that nodes of several machines reach: what etcd and PostgreSQL have in common.
namespace coppice::store {

struct server_options {
  std::string url;  ///< as in the cluster's file
  secret password{};  ///< read at each connection
  std::string ca{}, certificate{}, key{};  ///< paths of PEM files; with `ca` all goes through TLS
  std::string cluster;  ///< whose records they are: others may be beside them
  std::size_t nodes = 1;  ///< that it has
  bool maintenance = true;  ///< see `store_config::maintenance`
  /// Receives problems that fail no request, such as a refused compaction. May be empty.
  std::function<void(const std::string&)> warn{};
  /// Receives the number of records so far while an etcd snapshot is downloaded, which happens in
  /// the first call of `snapshot_reader::next`. May be empty.
  std::function<void(std::uint64_t)> progress{};

  // What is learned, for the next connection.

  /// What the store said of itself when it was first opened: it has to be the same one. Empty: it
  /// has not been opened, and is made if there is none.
  std::string id{};
  std::chrono::milliseconds timeout{0};  ///< for an answer of a server that is connected
  std::size_t next_server = 0;
  std::string servers_id{};  ///< of the cluster of servers: another one after a backup was restored
  std::uint64_t restored = 0;  ///< how often that has changed
  std::string me{};  ///< a name that no other process has
  /// What has been overwritten in etcd stays until it is compacted, and counts against a quota of
  /// 2 GiB.
  static constexpr std::size_t compacted_after = std::size_t{64} << 20;
  /// Bytes, since it was compacted. Nobody knows at first: so the first change has it done, else
  /// programs that live for seconds would fill it.
  std::size_t written = compacted_after;
  /// When to look next whether a full etcd has room.
  std::chrono::steady_clock::time_point full_until{};
  /// When each kind of warning may be repeated.
  std::map<std::string, std::chrono::steady_clock::time_point> quiet_until{};
  std::stop_token stop{};  ///< see `database::stop`
};

/// What the records of a cluster say of themselves, on whatever server.
struct store_mark {
  static constexpr std::uint64_t format = 1;
  std::uint64_t written_as = format;
  std::string id{};  ///< random
};

/// Why a store cannot be used by this build, or is not the one that was there before; empty: it
/// can.
std::string objection(const store_mark& found, const server_options& to);

struct server_list {
  std::string user;
  std::vector<std::string> all;  ///< host and port of each
};
/// The user and the servers that `detail::parse_url` finds. Empty for a malformed URL.
server_list servers_in(std::string_view url);

/// How many of these changes, from the first on, no key comes twice in, and which together have so
/// many bytes at most. One at least.
std::size_t without_repeats(std::span<const change> all, std::size_t most_bytes);
/// Of pieces with the same key the last, which is what counts.
std::vector<const piece*> last_of_each(const std::vector<piece>& all);

}  // namespace coppice::store
