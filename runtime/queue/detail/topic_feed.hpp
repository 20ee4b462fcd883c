// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/queue/detail/topic_context.hpp>
#include <coppice/supervision/groups/detail/messages_missed.hpp>

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Sends a topic's messages to the volatile subscriptions of its node, and tells the observers when
/// some may be missing. The nodes know each other's feeds as they know the replicas of a group.
class feed_fanout {
 public:
  feed_fanout(cell& here, const std::shared_ptr<topic_context>& topic);
  ~feed_fanout();
  feed_fanout(const feed_fanout&) = delete;
  feed_fanout& operator=(const feed_fanout&) = delete;

  void start();
  void update_listeners();
  /// `kib`: the event's weight. `copy` makes an envelope for one listener.
  void publish(const void* event, std::uint32_t kib, node* (*copy)(const void* event)) const;
  void report_missed() const;
  void set_peers(const group_peers& elsewhere);
  group_state state() const noexcept;

 private:
  bool is_needed() const noexcept;
  void interrupt() const;

  cell& here_;
  const std::shared_ptr<topic_context> topic_;
  std::vector<cell_ptr> listeners_;
  std::vector<topic_context::observer> observers_;
};

/// The typed side of a `feed_fanout`.
template <request_event E>
class topic_feed final
    : public actor<E, listener_added, messages_missed, group_peers, get_group_state> {
 public:
  explicit topic_feed(const std::shared_ptr<topic_context>& topic) : fanout_(*this->cell_, topic) {}

  void started() { fanout_.start(); }
  void on(const listener_added&) { fanout_.update_listeners(); }
  done on(const E& event) {
    fanout_.publish(&event, kept_weight<E>{event}.kib, &copy);
    return {};
  }
  void on(const messages_missed&) const { fanout_.report_missed(); }
  done on(const group_peers& elsewhere) {
    fanout_.set_peers(elsewhere);
    return {};
  }
  group_state on(const get_group_state&) const { return fanout_.state(); }

 private:
  static node* copy(const void* event) {
    return new event_node<E>(E(*static_cast<const E*>(event)));
  }

  feed_fanout fanout_;
};

}  // namespace coppice::detail
