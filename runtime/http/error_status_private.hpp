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
  bool had_token = false;  ///< the request had a bearer token, which a 401 reports as invalid

  /// Adds the headers that belong to the status.
  response complete(response with) const;
};

/// Logs the cause of a 500 for `reporter`, under a number that the client gets.
error_status status_for(const actor_base& reporter, const error& why);

inline bool is_read_method(std::string_view method) { return method == "GET" || method == "HEAD"; }
/// Replaces a response that does not fit into the node's memory. Only a read may get 503, which
/// tells the client that its request had no effect.
error_status no_memory_for_response(bool is_read);

/// Marks the 503 of a route that a mode has disabled. It is intended, so it must not fail a
/// deployment or raise an alert: `reported_status` is then `route_disabled`.
response mark_disabled(response refused);
inline constexpr unsigned route_disabled = 1;
/// The status under which a response is counted.
unsigned reported_status(const response& sent);

}  // namespace coppice::http
