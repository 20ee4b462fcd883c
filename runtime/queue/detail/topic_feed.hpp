// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/queue/detail/topic_context.hpp>
#include <coppice/supervision/groups/detail/messages_missed.hpp>

#include <cstdint>
#include <memory>

namespace coppice::detail {

void announce_topic_feed(cell& feed, feed_fanout& fanout);
void set_topic_peers(cell& feed, topic_context& topic, const group_peers& elsewhere);

/// Sends a topic's messages to the volatile subscriptions of its node. The nodes know each other's
/// feeds as they know the replicas of a group.
template <request_event E>
class topic_feed final
    : public actor<E, listener_added, messages_missed, group_peers, get_group_state> {
 public:
  explicit topic_feed(const std::shared_ptr<topic_context>& topic)
      : topic_(topic), fanout_(*this->cell_, *topic) {}

  void started() { on(listener_added{}); }
  void on(const listener_added&) { announce_topic_feed(*this->cell_, fanout_); }
  done on(const E& event) {
    fanout_.publish(feed_event::of(event));
    return {};
  }
  void on(const messages_missed&) const { topic_->report_missed(); }
  done on(const group_peers& elsewhere) {
    set_topic_peers(*this->cell_, *topic_, elsewhere);
    return {};
  }
  group_state on(const get_group_state&) {
    const std::uint32_t count = fanout_.has_receivers() ? 1 : 0;
    return {count, count};
  }

 private:
  const std::shared_ptr<topic_context> topic_;
  feed_fanout fanout_;
};

}  // namespace coppice::detail
