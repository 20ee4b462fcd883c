// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/registry.hpp>

#include <coppice/supervision/groups/detail/node_context.hpp>

#include <utility>

namespace coppice::detail {

queue_registry& queue_registry::of(core& home) {
  node_context& context = context_of(home);
  return context.get_or_create(context.queues);
}

void queue_registry::add(const std::string& id, cell_ptr partitions) {
  const std::lock_guard lock{mutex_};
  queues_[id] = std::move(partitions);
}

cell_ptr queue_registry::find(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  const auto found = queues_.find(id);
  return found == queues_.end() ? cell_ptr{} : found->second;
}

std::vector<std::string> queue_registry::ids() const {
  const std::lock_guard lock{mutex_};
  std::vector<std::string> all;
  all.reserve(queues_.size());
  for (const auto& queue : queues_) all.push_back(queue.first);
  return all;
}

}  // namespace coppice::detail
