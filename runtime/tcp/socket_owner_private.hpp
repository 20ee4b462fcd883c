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

}  // namespace coppice::tcp
