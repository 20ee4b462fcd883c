// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

/// Our rows about groups of actors over several nodes.
namespace coppice::bench {

/// Reports `failover_p50` and `failover_p99`.
void failover(std::chrono::seconds);
void failover_hang(std::chrono::seconds);

}  // namespace coppice::bench
