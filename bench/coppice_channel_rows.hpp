// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

namespace coppice::bench {

/// Both measure a channel. They differ in how OTP uses `pg`.
void broadcast(std::chrono::seconds);
void broadcast_relayed(std::chrono::seconds);

}  // namespace coppice::bench
