// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/topic_feed.hpp>

#include <coppice/supervision/groups/node_feed_private.hpp>

namespace coppice::detail {

void announce_topic_feed(cell& feed, feed_fanout& fanout) {
  announce_feed(feed, fanout.has_receivers());
}

void set_topic_peers(cell& feed, topic_context& topic, const group_peers& elsewhere) {
  topic.set_peers(elsewhere);
  if (elsewhere.leaving) release_feed(feed);
}

}  // namespace coppice::detail
