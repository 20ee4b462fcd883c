// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/shards/merged_read_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

namespace cleanup {

using namespace coppice;

/// Reads and writes all shards of a simulated store at once, as one table.
struct whole_store {
  store::record read(const store::look& question) const {
    store::merged_read merge{question, shards.shard_count()};
    for (std::size_t i = 0; i < shards.shard_count(); ++i)
      while (const auto next = merge.question(i))
        merge.take(i, shards.records_of_shard(i).read(*next));
    return merge.finish();
  }
  store::written write(const store::change& change) const {
    const auto parts = store::place(change, shards.shard_count());
    store::written outcome;
    for (const store::placed_change& part : parts.value()) {
      outcome = shards.records_of_shard(part.shard).write(part.what);
      if (outcome.version == 0) break;
    }
    return outcome;
  }

  testing::memory_store& shards;
};

}  // namespace cleanup
