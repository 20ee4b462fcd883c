// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

namespace coppice::wire {

/// The bytes exchanged with one peer, over all sessions. Two samples show whether the link moves.
struct link_progress {
  bool is_connected = false;
  bool is_full = false;  ///< messages wait for room in the send buffer
  std::uint64_t acknowledged = 0;
  std::uint64_t unacknowledged = 0;  ///< in the send buffer now
  std::uint64_t received = 0;
  /// Of `received`, in reads that have ended inside a message, as they do on a saturated link.
  std::uint64_t received_partway = 0;
};

}  // namespace coppice::wire
