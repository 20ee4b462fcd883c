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

/// A feed is one actor on each node, which gives unstored events to that node's receivers. Topics
/// have one for their volatile subscriptions, and a channel is one.
namespace coppice::detail {

/// What a feed's senders and receivers share on a node. It outlives the feed's incarnations.
/// Thread-safe.
class feed_context {
 public:
  /// A listener that is not an actor. It is called with the address of each event, and, from any
  /// thread, with null when it may have missed some. It must not block or throw.
  using observer = std::function<void(const void* event)>;
  struct receivers {
    std::vector<cell_ptr> listeners;
    std::vector<observer> observers;
    std::uint64_t version = 0;
  };

  void set_feed(cell_ptr own);
  cell_ptr own_feed() const;
  /// Also interrupts the observers if this node is drained.
  void set_peers(const group_peers& elsewhere);
  void add_listener(const std::string& name, cell_ptr listener);
  /// An empty function removes the observer, although the feed may call it a little longer.
  void set_observer(const std::string& name, observer call);
  /// Brings a copy up to date. Takes no lock if nothing has changed.
  void refresh(receivers& copy) const;
  /// The feeds that have listeners.
  std::vector<cell_ptr> feeds() const;

  void set_running(bool runs);
  /// The feed has stopped, or its node is drained. It is true before the observers are told.
  bool is_interrupted() const noexcept { return has_stopped_ || is_drained_; }
  void report_missed() const;

  /// Breaks the reference cycles with the actors that were constructed with this context.
  void release_addresses();

 private:
  void tell_feed() const;

  mutable std::mutex mutex_;
  cell_ptr own_feed_;
  std::vector<cell_ptr> remote_feeds_;
  std::map<std::string, cell_ptr> listeners_;
  std::map<std::string, observer> observers_;
  std::atomic<std::uint64_t> version_{1};
  std::atomic<bool> has_stopped_{false}, is_drained_{false};
};

/// Tells a feed that accepts it that its listeners have changed.
struct listener_added {
  using runtime_only = void;
};

/// An event that a feed is handling, without its type.
struct feed_event {
  template <class E>
  static feed_event of(const E& event) {
    return {&event, kept_weight<E>{event}.kib,
            [](const void* x) -> node* { return new event_node<E>(E(*static_cast<const E*>(x))); }};
  }

  const void* value;
  std::uint32_t kib;
  node* (*copy)(const void* value);  ///< makes an envelope for one receiver
};

/// One incarnation of a feed. It sends events to the listeners and observers of its node, and tells
/// the observers when some may be missing.
class feed_fanout {
 public:
  feed_fanout(cell& here, feed_context& shared);
  ~feed_fanout();
  feed_fanout(const feed_fanout&) = delete;
  feed_fanout& operator=(const feed_fanout&) = delete;

  void publish(const feed_event& event);
  bool has_receivers();

 private:
  cell& here_;
  feed_context& shared_;
  feed_context::receivers to_;
};

}  // namespace coppice::detail
