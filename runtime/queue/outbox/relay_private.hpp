// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>

namespace coppice::detail {

/// Spawns the actor `/coppice.outbox`, which gets outbox rows and reminders to the partitions that
/// adopt them, and adds an inbox to the tree when a receiver first needs one. It is idle until the
/// tree declares a receiver. Call this when the system gets its store; further calls do nothing.
/// It also starts the clock monitor and the sweeper of idempotency keys.
void start_outbox_relay(coppice::system& home);

}  // namespace coppice::detail
