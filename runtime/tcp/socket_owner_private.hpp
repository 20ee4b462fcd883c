// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/runtime/tcp/socket_core_private.hpp>

#include <string>

/// What ties a socket to an incarnation of an actor.
namespace coppice::tcp {

/// Attaches the socket until that incarnation ends, or detaches it if that has happened already.
void give_socket(const socket_ptr& core, const detail::incarnation_ref& to);

/// Sends a frame to the attached actor. The socket learns later, never within this call, that the
/// frame was handled or dropped.
void deliver_frame(socket_ptr from, detail::cell& to, std::string payload);
/// The same, ahead of the messages in the mailbox.
void deliver_frame_first(socket_ptr from, detail::cell& to, std::string payload);
void deliver_half_closed(socket_ptr from, detail::cell& to);

// These take effect before the actor's next message.
/// Moves the socket's frame to the front of the mailbox, unless its handler has begun.
void advance_frame(socket_ptr from, detail::cell& actor);
/// Discards the socket's events whose handlers have not begun.
void withdraw_events(socket_ptr from, detail::cell& actor);

}  // namespace coppice::tcp
