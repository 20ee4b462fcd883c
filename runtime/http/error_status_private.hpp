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

/// Marks the 503 of a route that a mode has disabled. It is intended, so it must not fail a
/// deployment or raise an alert: `reported_status` is then `route_disabled`.
response mark_disabled(response refused);
inline constexpr unsigned route_disabled = 1;
/// The status under which a response is counted.
unsigned reported_status(const response& sent);

/// Whether a browser's `EventSource` may have sent it. That gives up for good after any status but
/// 200 (HTML standard, 9.2.3), so it gets `reconnect_later` instead of a 503.
bool is_event_source(const request& asked);
/// It reveals nothing, so any origin may read it.
response reconnect_later(std::string_view origin);

/// Empty if it is missing. `name` is in small letters.
std::string_view header_in(const request& asked, const char* name);
/// Lets the scripts of that origin read the response. Does nothing if it is empty.
void allow_origin(response& to, std::string_view origin);

}  // namespace coppice::http
