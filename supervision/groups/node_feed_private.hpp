// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

/// A feed is one actor on each node, which knows the others as a group knows its peers.
namespace coppice::detail {

/// Tells the other nodes whether this feed has listeners, or that it is ready for a drain.
void announce_feed(cell& feed, bool has_listeners);
void release_feed(cell& feed);

}  // namespace coppice::detail
