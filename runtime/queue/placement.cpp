// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/placement.hpp>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/keyed.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

std::string any_partition(keyed_group& partitions, const call_mark* mark) {
  const cell& group = cell_of::get(partitions);
  const auto& shards = context_of(group).durable->sharded;  // the registry exists, so no lock
  if (!shards || shards->silent() == 0) return partitions.any_key(mark);
  return partitions.any_key(mark, [&](const std::string& key) {
    return shards->is_silent(shards->index_of(actor_record_key(group.id(), key)));
  });
}

}  // namespace coppice::detail
