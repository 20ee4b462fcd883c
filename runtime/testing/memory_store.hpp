// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

namespace coppice {

namespace store {
class table;
}

namespace testing {

/// The limits with which a node of a cluster sends its requests to the store process. The defaults
/// are the real ones. A request counts with its keys and values, and 64 bytes for each row.
struct store_batching {
  std::size_t max_requests = 4'096;  ///< changes in one batch, and as many reads
  std::size_t max_bytes = std::size_t{8} << 20;  ///< of one batch, unless it has only one request
  std::size_t max_in_flight = 8;  ///< batches
  /// No further batch starts while this many bytes are in flight.
  std::size_t max_pipelined_bytes = std::size_t{1} << 20;
  std::size_t max_change_bytes = std::size_t{60} << 20;  ///< a larger request fails with `invalid`
  std::size_t max_reads_per_reply = 4'096;  ///< a batch's further reads are sent again
};

/// The options of a `memory_store`: its simulated latency and faults, its batching and its shards.
struct memory_store_options {
  std::uint64_t seed = 0;  ///< of latencies and lost replies
  /// A request and its reply each take a random time up to this. 0: no virtual time passes.
  std::chrono::milliseconds max_latency{0};
  /// One reply to a commit in so many is lost, and the commit is sent again. 0: none is.
  std::uint32_t lose_one_reply_in = 0;
  /// Sends requests in batches, with the code of a real node. Latency then applies to each batch,
  /// and after a lost reply all batches in flight are sent again. A store with a `max_latency`
  /// always batches.
  std::optional<store_batching> batching{};
  /// 1 to 16, as with `shards` in [store]. See `memory_store::shard_outage`.
  std::size_t shards = 1;
};

/// A store for tests of durable actors, queues and singletons in virtual time.
///
///     coppice::testing::executor run;
///     coppice::testing::memory_store store;
///     store.connect(run);
///     std::optional<coppice::supervised_tree> bank{std::in_place, run.system(), "bank", build};
///     ...
///     store.crash(run, *bank);                       // as if the process were killed
///     bank.emplace(run.system(), "bank", build);     // finds what was committed
///
/// Its records survive the trees, executors and simulated processes that use it. Use it on the
/// test's thread only.
class memory_store {
 public:
  explicit memory_store(memory_store_options options = {});
  ~memory_store();
  memory_store(const memory_store&) = delete;
  memory_store& operator=(const memory_store&) = delete;

  /// Makes this the executor's store. Call it once, before the first tree is built.
  void connect(executor& run);
  /// The same for a process of a simulation: call it in `on_start`.
  void connect(simulated_node& node);

  /// Ends a connected executor's tree as if its process were killed: nothing more is committed,
  /// and requests in flight fail. In a simulation, use `simulation::end`.
  void crash(executor& run, supervised_tree& tree);

  /// During an outage, requests wait for the store, as on a real node.
  void outage(bool on);
  /// An outage for one simulated node, also over its restarts. Unlike a real node, that one keeps
  /// its keys.
  void outage(const std::string& node, bool on);
  /// An outage of one shard, counted from 0, while the others keep serving.
  void shard_outage(std::size_t shard, bool on);
  /// The same for one simulated node, while the others still reach that shard.
  void shard_outage(const std::string& node, std::size_t shard, bool on);
  /// See `memory_store_options::lose_one_reply_in`.
  void lose_one_reply_in(std::uint32_t count);

  /// For Coppice's own tests.
  store::table& records() noexcept;
  store::table& records_of_shard(std::size_t shard);
  std::size_t shard_count() const noexcept;

 private:
  struct state;
  class connection;
  class batching_connection;
  void attach(coppice::system& home, const std::string& node);

  const std::shared_ptr<state> state_;
};

}  // namespace testing
}  // namespace coppice
