// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/registry.hpp>

#include <coppice/runtime/queue/detail/delivery_limiter.hpp>
#include <coppice/runtime/queue/detail/topic_context.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

queue_registry& queue_registry::of(core& home) {
  node_context& context = context_of(home);
  return context.get_or_create(context.queues);
}

queue_registry::~queue_registry() {
  for (const auto& [id, topic] : topics_) topic->release_addresses();
}

void queue_registry::add(const delivery_limiter& queue, cell_ptr partitions, std::uint32_t count) {
  const std::lock_guard lock{mutex_};
  queues_[queue.spec.id] = {std::move(partitions), queue.message_type(), count,
                            queue.consumer ? queue.consumer->path() : std::string{},
                            queue.spec.role};
}

std::string queue_registry::consumer_of(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  const auto found = queues_.find(id);
  return found == queues_.end() ? std::string{} : found->second.consumer;
}

std::string queue_registry::role_of(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  const auto found = queues_.find(id);
  return found == queues_.end() ? std::string{} : found->second.role;
}

queued_type queue_registry::type_of(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  const auto found = queues_.find(id);
  return found == queues_.end() ? queued_type{} : found->second.type;
}

std::uint32_t queue_registry::partition_count(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  const auto found = queues_.find(id);
  return found == queues_.end() ? 0 : found->second.partition_count;
}

cell_ptr queue_registry::find(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  const auto found = queues_.find(id);
  return found == queues_.end() ? cell_ptr{} : found->second.partitions;
}

std::vector<std::string> queue_registry::ids() const {
  const std::lock_guard lock{mutex_};
  std::vector<std::string> all;
  all.reserve(queues_.size());
  for (const auto& queue : queues_) all.push_back(queue.first);
  return all;
}

std::shared_ptr<queue_progress> queue_registry::track_progress(const std::string& id,
                                                               tick attempt_timeout) {
  auto made = std::make_shared<queue_progress>(attempt_timeout);
  const std::lock_guard lock{mutex_};
  progress_[id] = made;
  return made;
}

std::map<std::string, std::string> queue_registry::stalled(tick now) const {
  std::map<std::string, std::string> found;
  const std::lock_guard lock{mutex_};
  for (const auto& [id, tracked] : progress_)
    if (const auto progress = tracked.lock())
      if (std::string why = progress->why_stalled(now); !why.empty()) found[id] = std::move(why);
  return found;
}

std::map<std::string, std::vector<failing_message>> queue_registry::failing() const {
  std::map<std::string, std::vector<failing_message>> found;
  const std::lock_guard lock{mutex_};
  for (const auto& [id, tracked] : progress_)
    if (const auto progress = tracked.lock())
      for (auto& [partition, message] : progress->failing())
        found[id].push_back(std::move(message));
  for (auto& [id, messages] : found) std::ranges::sort(messages, {}, &failing_message::since);
  return found;
}

void queue_registry::add_topic(const std::string& id, std::shared_ptr<topic_context> topic) {
  {
    const std::lock_guard lock{mutex_};
    topics_[id].swap(topic);
  }
  if (topic) topic->release_addresses();
}

std::shared_ptr<topic_context> queue_registry::find_topic(const std::string& id) const {
  const std::lock_guard lock{mutex_};
  const auto found = topics_.find(id);
  return found == topics_.end() ? nullptr : found->second;
}

}  // namespace coppice::detail
