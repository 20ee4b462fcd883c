// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>

namespace coppice::http {
struct request;
}

namespace coppice::detail {

/// The parts of a request that shape its response. They are kept when the request is passed on.
struct request_traits {
  static request_traits of(const http::request& asked);

  std::string origin{};
  /// What a CORS preflight asks permission for. The method is empty in any other request.
  std::string preflight_method{}, preflight_headers{};
  /// A browser's `EventSource` may have sent it. That gives up for good after any status but 200
  /// (HTML standard, 9.2.3).
  bool is_event_source = false;
  bool has_bearer_token = false;
};

}  // namespace coppice::detail
