// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/servers_private.hpp>
#include <coppice/runtime/store/usage_private.hpp>

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::store {

/// The home's record with the `shard_list`.
inline constexpr const char* shard_list_key = "store/shards";

/// What a server holds under the cluster's name.
struct server_contents {
  std::string id{};  ///< empty: no store
  std::string list{};  ///< the value of `shard_list_key`
  bool is_partial = false;  ///< a `snapshot_writer` has begun, and has not committed
};

/// Takes a snapshot of a shard while nothing can be committed there. If the holds of all shards
/// overlap, their snapshots show one point in time. The server enforces the hold, so it covers
/// every kind of write, and needs no running node.
class snapshot_hold {
 public:
  /// A hold ends by itself this long after it has begun to delay a writer, or sooner.
  static constexpr std::chrono::milliseconds max_duration{3'000};
  /// How long `begin` waits for commits in flight and for another hold.
  static constexpr std::chrono::milliseconds max_wait{1'500};

  snapshot_hold() = default;
  virtual ~snapshot_hold() = default;
  snapshot_hold(const snapshot_hold&) = delete;
  snapshot_hold& operator=(const snapshot_hold&) = delete;

  /// After an error, writers are not held, or only for `max_duration`.
  virtual result<void> begin() = 0;
  /// Lets writers continue. Fails if the hold has ended before, or the identity has changed.
  virtual result<std::unique_ptr<snapshot_reader>> end() = 0;
};

/// The servers that hold shards, by URL. It must outlive all results. Functions block, each with a
/// deadline. Those that take an `id` fail unless the server holds that identity.
class shard_servers {
 public:
  shard_servers() = default;
  virtual ~shard_servers() = default;
  shard_servers(const shard_servers&) = delete;
  shard_servers& operator=(const shard_servers&) = delete;

  /// Writes nothing. `invalid`: this build cannot use the URL, or the format of its store.
  virtual result<server_contents> inspect(const std::string& url) = 0;
  /// Replaces the identity atomically; with an empty `id`, creates a shard. After a success, no
  /// request under the old identity succeeds. `later`: the server holds another identity.
  virtual result<void> relabel(const std::string& url, const std::string& id,
                               const std::string& next) = 0;
  virtual result<std::unique_ptr<database>> open(const std::string& url, const std::string& id) = 0;
  virtual result<std::unique_ptr<snapshot_reader>> read(const std::string& url,
                                                        const std::string& id) = 0;
  /// Does all slow work that can precede the hold.
  virtual result<std::unique_ptr<snapshot_hold>> prepare_hold(const std::string& url,
                                                              const std::string& id) = 0;
  /// The writer's commit gives the shard the identity `next`.
  virtual result<std::unique_ptr<snapshot_writer>> write(const std::string& url,
                                                         const std::string& id,
                                                         const std::string& next) = 0;
  /// Whether the old records remain until the commit. Otherwise `write` deletes them at once.
  virtual bool writes_atomically(const std::string& url) = 0;

  /// Calls `task` with each number from `first` to before `end`, possibly on several threads.
  virtual void run_together(std::size_t first, std::size_t end,
                            const std::function<void(std::size_t)>& task) = 0;
  virtual void pause(std::chrono::milliseconds duration) = 0;
};

/// An engine's part of `shard_servers`. The expected identity is `server_options::id`.
struct shard_api {
  result<server_contents> (*inspect)(server_options& to);
  result<void> (*relabel)(server_options& to, const std::string& next);
  result<std::unique_ptr<snapshot_hold>> (*prepare_hold)(server_options& to);
  result<std::unique_ptr<snapshot_writer>> (*write)(server_options& to, const std::string& next);
  /// Accepts any identity, and a store without shards. Null: the server cannot tell.
  result<usage> (*find_users)(const server_options& to) = nullptr;
  /// Fails with `invalid` if a standby is required and the primary has none that confirms, and with
  /// another code if the primary does not answer. Null: the server has no standbys.
  result<void> (*check_standby)(const server_options& to) = nullptr;
};

/// The error of `relabel` and `write` for an unexpected identity.
error changed_concurrently();
/// Puts the shard's number and URL, without a password, before the error's text.
error at_shard(std::size_t shard, std::string_view url, const error& why);
/// Inspects the home and then the other shards. Fails if one does not answer, or if two of the
/// URLs lead to the same store.
result<std::vector<server_contents>> inspect_all(shard_servers& servers,
                                                 std::span<const std::string> urls);

}  // namespace coppice::store
