// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/postgresql/connection_private.hpp>

/// Each promotion of a standby begins a higher timeline. A primary on a lower one is a former
/// primary, which lacks every commit since that promotion.
namespace coppice::store::pg {

/// Fails if the server's timeline is below `to.timeline`, unless the operator has accepted that.
/// Otherwise records it there.
result<void> check_timeline(connection& server, server_options& to);

}  // namespace coppice::store::pg
