// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/store/shards/directory_private.hpp>

#include <condition_variable>
#include <cstddef>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <vector>

namespace coppice {

/// Runs a node's engines for a sharded store. The home's health decides whether the node is
/// admitted, and the other shards connect only after that. Thread-safe.
class node_shards : public std::enable_shared_from_this<node_shards> {
 public:
  /// `engines` must outlive this object.
  node_shards(store::server_options servers, detail::engine_list engines,
              std::shared_ptr<store::health> of_home, store::health::logger log);

  /// Starts the engines, and returns their router. Throws `bad_result` for an unusable URL.
  store::address start(coppice::system& actors);
  /// Passes the verdict on the home on to the other shards.
  void admit(bool admitted);
  /// See `shard_directory::refusal`.
  std::string refusal() const { return directory_.refusal(); }
  std::vector<node_store::shard_view> views() const;

 private:
  store::address start_engine(coppice::system& actors, std::size_t shard);
  bool await_admission(const std::stop_token& stop);

  const store::server_options servers_;
  const detail::engine_list engines_;
  const store::health::logger log_;
  store::shard_directory directory_;
  std::vector<std::shared_ptr<store::health>> health_;
  std::mutex mutex_;
  std::condition_variable_any admitted_;
};

/// A log whose lines name the shard.
store::health::logger log_of_shard(store::health::logger log, std::size_t shard);

}  // namespace coppice
