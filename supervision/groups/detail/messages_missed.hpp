// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/event.hpp>

namespace coppice::detail {

/// Sent by a node's group registry to each local group that accepts it: one-way messages from a
/// peer may not have arrived. The registry sends it when it loses a peer, and again when the peer
/// is known to send to the group once more.
struct messages_missed {
  using runtime_only = void;
};

}  // namespace coppice::detail
