// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/detail/request_traits.hpp>

#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/target_private.hpp>

namespace coppice::detail {

request_traits request_traits::of(const http::request& asked) {
  request_traits traits{std::string{http::header_in(asked, "origin")}};
  if (asked.method == "OPTIONS") {
    traits.preflight_method = http::header_in(asked, "access-control-request-method");
    traits.preflight_headers = http::header_in(asked, "access-control-request-headers");
  }
  traits.is_event_source = asked.accept == "text/event-stream" && asked.method == "GET";
  // RFC 6750, 2.1 and 2.3.
  traits.has_bearer_token = !http::bearer_token(http::header_in(asked, "authorization")).empty() ||
                            asked.query.contains("access_token");
  return traits;
}

}  // namespace coppice::detail
