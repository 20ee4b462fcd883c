// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/supervision/calls.hpp>

namespace coppice::detail {

/// Asks the receiver's supervisor to add the inbox: a queue in front of the receiver that adopts
/// its outbox rows and its reminders. Requires `receiver::has_inbox`.
start_child_call start_inbox(const receiver_ptr& of);

}  // namespace coppice::detail
