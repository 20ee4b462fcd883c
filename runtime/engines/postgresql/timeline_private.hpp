// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/engines/postgresql/connection_private.hpp>

#include <optional>

/// Each promotion of a standby begins a higher timeline. A primary on a lower one is a former
/// primary, which lacks every commit since that promotion.
namespace coppice::store::pg {

/// The writable server with the highest timeline among those of the URL that answer. Empty if none
/// does, or if the URL leaves no choice.
std::optional<detail::url_host> newest_primary(const server_options& to);

/// Fails if the server's timeline is below `to.timeline`, unless the operator has accepted that.
/// Otherwise records it there.
result<void> check_timeline(connection& server, server_options& to);

}  // namespace coppice::store::pg
