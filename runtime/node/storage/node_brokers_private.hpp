// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/detail/broker.hpp>
#include <coppice/runtime/store/health_private.hpp>

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>
#include <vector>

namespace coppice {

/// Opens the broker connections of a node's queues, and keeps track of their health. Thread-safe.
class node_brokers {
 public:
  /// Null if the cluster file has no `[[queue]]` entry of that name. Throws `bad_result` if the
  /// program lacks the engine.
  std::shared_ptr<detail::event_broker> open(const node_options& node, const std::string& queue,
                                             const store::health::logger& log);
  /// By queue: the state of its worst connection.
  std::map<std::string, store::outage::view> states() const;

 private:
  mutable std::mutex mutex_;
  std::vector<std::pair<std::string, std::weak_ptr<store::health>>> connections_;
};

}  // namespace coppice
