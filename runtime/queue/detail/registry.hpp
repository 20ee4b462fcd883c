// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::detail {

class event_broker;

/// The queues of one actor system, and their way to brokers.
class queue_registry {
 public:
  static queue_registry& of(core& home);

  // The node sets these before it starts its tree. Null: no queue has a broker.
  /// A new connection; null if the queue is kept in the store. May throw `bad_result`.
  std::function<std::shared_ptr<event_broker>(const std::string& queue)> open_broker;
  /// Whether the queue's broker keeps the order of each key over redeliveries.
  std::function<bool(const std::string& queue)> keeps_key_order;

  // These are thread-safe.
  void add(const std::string& id, cell_ptr partitions);
  /// The group of the queue's partitions; null if there is no such queue.
  cell_ptr find(const std::string& id) const;
  std::vector<std::string> ids() const;

 private:
  mutable std::mutex mutex_;
  std::map<std::string, cell_ptr> queues_;
};

}  // namespace coppice::detail
