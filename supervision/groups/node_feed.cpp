// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/node_feed_private.hpp>

#include <coppice/actors/system.hpp>
#include <coppice/supervision/groups/detail/replicas.hpp>

namespace coppice::detail {

void announce_feed(cell& feed, bool has_listeners) {
  if (const cell_ptr registry = spawned(feed.home(), "coppice.groups"))
    registry->send(new event_node<group_opened>(
        {detail_ref::make<group_ref>(&feed), has_listeners ? 1u : 0u}));
}

void release_feed(cell& feed) {
  if (const cell_ptr registry = spawned(feed.home(), "coppice.groups"))
    registry->send(new event_node<group_emptied>({detail_ref::make<group_ref>(&feed)}));
}

}  // namespace coppice::detail
