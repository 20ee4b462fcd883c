// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "background_process.hpp"
#include "scratch.hpp"

#include <cstdint>

namespace coppice::bench {

/// One sample of messages that pass through a queue into durable counters.
struct queue_sample {
  double per_second = 0;
  double disk_kb_per_message = 0;
};

/// A Redis server on loopback that syncs its append-only file before every reply, and the counter
/// workloads for it. The client is one thread with hiredis. Failures throw.
class redis_reference {
 public:
  redis_reference();

  /// Each of that many connections sends INCR for a random key in a closed loop.
  double increments_per_second(unsigned callers) const;
  /// The callers send XADD in a closed loop. One consumer reads batches with XREADGROUP, and
  /// applies each in one transaction of INCR and XACK. Ends when all messages are applied.
  queue_sample queued_increments() const;

 private:
  scratch folder_;
  std::uint16_t port_;
  background_process server_;
};

}  // namespace coppice::bench
