// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/detail/store.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

namespace coppice::store {

inline constexpr std::size_t max_shards = 16;

/// What a node knows about its shards now, with one bit for each.
struct shard_states {
  std::atomic<std::uint32_t> silent{0};  ///< its answer to a read is overdue
  std::atomic<std::uint32_t> down{0};  ///< its engine reports that it is unreachable or full
};

/// A node's ways to a store, which may have several shards. Without shards, all addresses are the
/// same. See docs/internals/shards.md.
struct shard_set {
  /// Takes any request, and sends it to the shards that it concerns. A scan of several shards is
  /// not one snapshot, and waits for all of them.
  address whole;
  /// The same, but a scan of several shards leaves out the silent ones.
  address reachable;
  /// The engine of each shard; the first is the home's.
  std::vector<address> each;
  std::shared_ptr<const shard_states> states{};  ///< null: there are no shards

  std::size_t size() const noexcept { return each.size(); }
  /// The shard of a durable actor's record, and of the rows that the actor commits.
  std::size_t index_of(std::string_view record_key) const noexcept;
  /// One bit for each shard whose answer to this node is overdue.
  std::uint32_t silent() const noexcept { return states ? states->silent.load() : 0; }
  /// The same for the shards that commit nothing now. A full one may still answer reads.
  std::uint32_t stalled() const noexcept { return states ? states->silent | states->down : 0; }
  bool is_silent(std::size_t shard) const noexcept { return (silent() >> shard & 1) != 0; }
};

}  // namespace coppice::store
