// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/socket_core_private.hpp>

#include <memory>

namespace coppice::tcp {

/// Calls the connection's copy of `find_frame` on its actor's thread, and returns `input` to the
/// socket with the result. A failure has the same effects as that of a handler.
void search_frame(socket_ptr from, std::shared_ptr<const socket_profile> profile,
                  detail::cell& actor, byte_queue input);

}  // namespace coppice::tcp
