// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/stored_message.hpp>

/// Tells an actor that the dead letter of its one-time reminder was deleted. The message is that
/// reminder without its event's fields, so a release that does not know it cannot run the handler.
namespace coppice::detail {

inline bool is_cancellation(const stored_message& x) noexcept {
  return !x.reminder.empty() && x.fields.empty();
}

inline stored_message cancellation_of(stored_message reminder) {
  reminder.fields.clear();
  return reminder;
}

}  // namespace coppice::detail
