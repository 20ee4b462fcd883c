// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <string_view>

/// What a refusal or an `overflow` dead letter tells the user to do. The remedy depends on the
/// limit that was reached, so the log cannot derive it from the reason alone.
namespace coppice::detail {

/// For a message that the mailbox of `to` has refused. Empty unless the mailbox is full. Any
/// thread.
std::string_view overflow_advice(const cell& to, lane::outcome why) noexcept;

inline constexpr std::string_view quarantine_overflow_advice =
    "the mailbox is full of messages that wait for the end of a quarantine; fix the crash that "
    "caused it, and let the sender await `room` meanwhile";

/// `room` does not wait for postponed messages.
inline constexpr std::string_view postponed_overflow_advice =
    "too many messages are postponed: they have reached the actor's `capacity` or `mailbox_bytes`; "
    "raise that limit, or stop postponing sooner";

}  // namespace coppice::detail
