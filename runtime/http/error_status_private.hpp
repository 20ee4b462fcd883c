// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/http/http.hpp>

#include <string>

namespace coppice::http {

/// What a client is told about an error: a handler's own message, but no internal details.
struct error_status {
  unsigned status;
  std::string message;
  std::string hint{};

  /// Adds the headers that belong to the status.
  response complete(response with) const;
};

/// Logs the cause of a 500 for `reporter`, under a number that the client gets.
error_status status_for(const actor_base& reporter, const error& why);

/// Whether a browser's `EventSource` may have sent it. That gives up for good after any status but
/// 200 (HTML standard, 9.2.3), so it gets `reconnect_later` instead of a 503.
bool is_event_source(const request& asked);
response reconnect_later();

}  // namespace coppice::http
