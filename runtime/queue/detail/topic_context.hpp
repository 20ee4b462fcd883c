// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/detail/event_feed.hpp>

#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>

namespace coppice::detail {

/// What the parts of one topic share on a node. Thread-safe.
class topic_context : public feed_context {
 public:
  /// Queue ids, each with its `capacity`.
  using subscriptions = std::map<std::string, std::uint64_t>;

  explicit topic_context(std::string topic) : id(std::move(topic)) {}

  /// Throws `bad_result` if the topic has too many.
  void declare(const std::string& queue, std::uint64_t most);
  /// Those that this node's tree declares, if they have changed since `version`, which is updated.
  bool copy_declared(std::uint64_t& version, subscriptions& to) const;

  const std::string id;

 private:
  mutable std::mutex mutex_;
  subscriptions declared_;
  std::uint64_t version_ = 1;
};

}  // namespace coppice::detail
