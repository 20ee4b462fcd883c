// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

/// Rows for `deliver`, activities, topics and idempotency keys.
namespace coppice::bench {

void transfers(std::chrono::seconds);
void transfers_hot(std::chrono::seconds);
void transfers_pair(std::chrono::seconds);
void topic_through(std::chrono::seconds);
void idempotent_64(std::chrono::seconds);
void idempotent_hot(std::chrono::seconds);
void activities(std::chrono::seconds);
void deliver_p50(std::chrono::seconds);

}  // namespace coppice::bench
