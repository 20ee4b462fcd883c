// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/replicas.hpp>

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::detail {

/// What the parts of one topic share on a node. Thread-safe.
class topic_context {
 public:
  /// Queue ids, each with its `most`.
  using subscriptions = std::map<std::string, std::uint64_t>;

  explicit topic_context(std::string topic) : id(std::move(topic)) {}

  /// Throws `bad_result` if the topic has too many.
  void declare(const std::string& queue, std::uint64_t most);
  /// Those that this node's tree declares, if they have changed since `version`, which is updated.
  bool copy_declared(std::uint64_t& version, subscriptions& to) const;

  // Volatile subscriptions. Each node has a feed, which sends to that node's listeners.
  void set_feed(cell_ptr own);
  void set_remote_feeds(const std::vector<group_peer>& all);
  /// Also tells the feed.
  void add_listener(const std::string& name, cell_ptr listener);
  std::vector<cell_ptr> listeners() const;
  /// A listener that is not an actor. The feed calls it with the address of each event, and with
  /// null when it may have missed some. It must not block or throw. An empty function removes it,
  /// although the feed may call it a little longer.
  using observer = std::function<void(const void* event)>;
  void set_observer(const std::string& name, observer call);
  std::vector<observer> observers() const;
  /// The feeds that have listeners.
  std::vector<cell_ptr> feeds() const;

  /// Breaks the reference cycles with the actors that were constructed with this context.
  void release_addresses();

  const std::string id;
  /// The feed does not run, or its node is drained. Set before the observers are told.
  std::atomic<bool> is_feed_interrupted{false};

 private:
  mutable std::mutex mutex_;
  subscriptions declared_;
  std::uint64_t version_ = 1;
  cell_ptr own_feed_;
  std::vector<cell_ptr> remote_feeds_;
  std::map<std::string, cell_ptr> listeners_;
  std::map<std::string, observer> observers_;
};

/// Tells a feed that its listeners have changed.
struct listener_added {
  using runtime_only = void;
};

}  // namespace coppice::detail
