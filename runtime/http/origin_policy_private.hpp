// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/detail/request_traits.hpp>
#include <coppice/runtime/http/http.hpp>

#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::http {

/// Decides which pages may use a service (RFC 6454), and what their browsers are told (the Fetch
/// standard's CORS protocol), for both the router and the listener. Pure.
class origin_policy {
 public:
  origin_policy() = default;
  explicit origin_policy(const std::vector<std::string>& allowed);
  /// Why the text cannot be an allowed origin, or empty text.
  static std::string why_invalid(const std::string& origin);
  /// Also allows what `other` allows.
  void merge(const origin_policy& other);

  bool allows(std::string_view origin) const;
  /// False if a page has sent it whose origin is neither allowed nor the service's own.
  bool trusts(const request& asked) const;

  /// Permits these methods, and the requested headers. It takes effect only through `finish`.
  static response preflight(const detail::request_traits& asked, std::string methods);
  /// Lets an allowed origin read a response. An `EventSource` is told to reconnect instead of
  /// getting a temporary error.
  response finish(const detail::request_traits& asked, response with) const;
  /// The same for an error of the listener's own. `speaks_for_handler`: the handler is known to
  /// have this policy, so a preflight is granted instead of getting a temporary error.
  response finish_refusal(const detail::request_traits& asked, response refused,
                          bool speaks_for_handler) const;

 private:
  std::set<std::string> allowed_;  ///< without default ports
};

}  // namespace coppice::http
