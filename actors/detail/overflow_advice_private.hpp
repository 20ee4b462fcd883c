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

inline constexpr std::string_view used_up_reserve_advice =
    "the mailbox is full: its `capacity` is reached, and the mailbox reserve is used up; let the "
    "senders await `room` or replies, or raise `mailbox_reserve_bytes` in system_options or under "
    "[actors] in the cluster file";

inline constexpr std::string_view reserve_memory_advice =
    "the mailbox is full: its `capacity` is reached, and the node has too little memory to use the "
    "mailbox reserve; let the senders await `room` or replies, or raise the node's memory limit";

inline constexpr std::string_view postponed_overflow_advice =
    "too many messages are postponed: they have reached the actor's `capacity` or `mailbox_bytes`; "
    "let the senders await `room`, raise that limit, or stop postponing sooner";

}  // namespace coppice::detail
