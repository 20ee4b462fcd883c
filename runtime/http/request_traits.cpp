// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/detail/request_traits.hpp>

#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/http/target_private.hpp>

#include <string_view>

namespace coppice::detail {

request_traits request_traits::of(const http::request& asked) {
  using namespace std::string_view_literals;
  request_traits traits;
  const bool is_options = asked.method == "OPTIONS"sv;
  for (const auto& [name, value] : asked.headers) {
    if (name == "origin"sv) traits.origin = value;
    else if (name == "authorization"sv)
      traits.has_bearer_token = !http::bearer_token(value).empty();
    else if (is_options && name == "access-control-request-method"sv)
      traits.preflight_method = value;
    else if (is_options && name == "access-control-request-headers"sv)
      traits.preflight_headers = value;
  }
  traits.is_event_source = asked.accept == "text/event-stream"sv && asked.method == "GET"sv;
  // RFC 6750, 2.3.
  if (!asked.query.empty() && asked.query.contains("access_token")) traits.has_bearer_token = true;
  return traits;
}

}  // namespace coppice::detail
