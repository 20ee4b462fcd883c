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

class event_broker;
class topic_context;

/// The queues of one actor system, and their way to brokers.
class queue_registry {
 public:
  static queue_registry& of(core& home);
  ~queue_registry();

  // The node sets this before it starts its tree. Null: no queue has a broker.
  /// A new connection; null if the queue is kept in the store. May throw `bad_result`.
  std::function<std::shared_ptr<event_broker>(const std::string& queue)> open_broker;

  // These are thread-safe.
  void add(const std::string& id, cell_ptr partitions, std::uint32_t count = queue_lanes);
  /// 0 if there is no such queue.
  std::uint32_t partition_count(const std::string& id) const;
  /// The group of the queue's partitions; null if there is no such queue.
  cell_ptr find(const std::string& id) const;
  std::vector<std::string> ids() const;
  /// Replaces the one of an earlier incarnation of the queue.
  std::shared_ptr<queue_progress> track_progress(const std::string& id, tick attempt_timeout);
  /// By id; see `queue_progress::why_stalled`.
  std::map<std::string, std::string> stalled(tick now) const;
  void add_topic(const std::string& id, std::shared_ptr<topic_context> topic);
  /// Null if there is no such topic.
  std::shared_ptr<topic_context> find_topic(const std::string& id) const;
  /// A suspect has its last chance in flight; see `partition::admit_suspect`.
  std::atomic<bool> is_blame_token_taken{false};

 private:
  mutable std::mutex mutex_;
  std::map<std::string, std::pair<cell_ptr, std::uint32_t>> queues_;
  std::map<std::string, std::shared_ptr<topic_context>> topics_;
  std::map<std::string, std::weak_ptr<queue_progress>> progress_;
};

}  // namespace coppice::detail
