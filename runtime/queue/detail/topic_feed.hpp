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

/// Tells the other nodes whether this feed has listeners, or that it is ready for a drain.
void announce_feed(cell& feed, bool has_listeners);
void release_feed(cell& feed);
/// Whether the feed's mailbox may have refused messages. `kib`: the weight of the message in hand.
bool may_have_overflowed(const cell& feed, std::uint32_t kib) noexcept;

/// Sends a topic's messages to the volatile subscriptions of its node, and tells the observers when
/// some may be missing. The nodes know each other's feeds as they know the replicas of a group.
template <request_event E>
class topic_feed final
    : public actor<E, listener_added, messages_missed, group_peers, get_group_state> {
 public:
  explicit topic_feed(std::shared_ptr<topic_context> topic) : topic_(std::move(topic)) {}
  ~topic_feed() { interrupt(); }
  topic_feed(const topic_feed&) = delete;
  topic_feed& operator=(const topic_feed&) = delete;

  void started() {
    on(listener_added{});
    topic_->is_feed_interrupted = false;
  }
  void on(const listener_added&) {
    listeners_ = topic_->listeners();
    observers_ = topic_->observers();
    announce_feed(*this->cell_, is_needed());
  }
  done on(const E& event) {
    if (may_have_overflowed(*this->cell_, kept_weight<E>{event}.kib)) on(messages_missed{});
    for (const cell_ptr& listener : listeners_) listener->send(new event_node<E>(E(event)));
    for (const topic_context::observer& call : observers_) call(&event);
    return {};
  }
  void on(const messages_missed&) const {
    for (const topic_context::observer& call : observers_) call(nullptr);
  }
  done on(const group_peers& elsewhere) {
    topic_->set_remote_feeds(elsewhere.all);
    if (elsewhere.leaving) {
      interrupt();
      release_feed(*this->cell_);
    } else {
      topic_->is_feed_interrupted = false;
    }
    return {};
  }
  group_state on(const get_group_state&) const {
    const std::uint32_t count = is_needed() ? 1 : 0;
    return {count, count};
  }

 private:
  bool is_needed() const noexcept { return !listeners_.empty() || !observers_.empty(); }
  void interrupt() const {
    topic_->is_feed_interrupted = true;
    on(messages_missed{});
  }

  const std::shared_ptr<topic_context> topic_;
  std::vector<cell_ptr> listeners_;
  std::vector<topic_context::observer> observers_;
};

}  // namespace coppice::detail
