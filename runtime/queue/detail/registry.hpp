// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/runtime/queue/detail/queue_progress.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

class delivery_limiter;
class event_broker;
class topic_context;
struct schema;

/// The type of a queue's messages in this build. That of an inbox is `stored_message`.
struct queued_type {
  const event_type* event = nullptr;
  const schema* fields = nullptr;
};

/// The queues of one actor system, and their way to brokers.
class queue_registry {
 public:
  static queue_registry& of(core& home);
  ~queue_registry();

  // The node sets this before it starts its tree. Null: no queue has a broker.
  /// A new connection; null if the queue is kept in the store. May throw `bad_result`.
  std::function<std::shared_ptr<event_broker>(const std::string& queue)> open_broker;

  // These are thread-safe.
  void add(const delivery_limiter& queue, cell_ptr partitions, std::uint32_t count = queue_lanes);
  /// The path of the consumer. Empty if there is no such queue, or this node only enqueues.
  std::string consumer_of(const std::string& id) const;
  /// Empty if there is no such queue, or it has no role.
  std::string role_of(const std::string& id) const;
  /// Empty if there is no such queue.
  queued_type type_of(const std::string& id) const;
  /// 0 if there is no such queue.
  std::uint32_t partition_count(const std::string& id) const;
  /// The group of the queue's partitions; null if there is no such queue.
  cell_ptr find(const std::string& id) const;
  std::vector<std::string> ids() const;
  /// Replaces the one of an earlier incarnation of the queue.
  std::shared_ptr<queue_progress> track_progress(const std::string& id, tick attempt_timeout);
  /// By id; see `queue_progress::why_stalled`.
  std::map<std::string, std::string> stalled(tick now) const;
  /// By id, the oldest first; see `queue_progress::failing`.
  std::map<std::string, std::vector<failing_message>> failing() const;
  void add_topic(const std::string& id, std::shared_ptr<topic_context> topic);
  /// Null if there is no such topic.
  std::shared_ptr<topic_context> find_topic(const std::string& id) const;
  /// A suspect has its last chance in flight; see `partition::admit_suspect`.
  std::atomic<bool> is_blame_token_taken{false};
  /// No partition delivers, because the node may be about to be held back.
  std::atomic<bool> awaits_build_check{false};

 private:
  struct entry {
    cell_ptr partitions;
    queued_type type;
    std::uint32_t partition_count = 0;
    std::string consumer;
    std::string role;
  };

  mutable std::mutex mutex_;
  std::map<std::string, entry> queues_;
  std::map<std::string, std::shared_ptr<topic_context>> topics_;
  std::map<std::string, std::weak_ptr<queue_progress>> progress_;
};

}  // namespace coppice::detail
