// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/coppice.hpp>

#include <string>

namespace fleet {

inline bool has_token(const coppice::http::request& request, const std::string& token) {
  const auto header = request.headers.find("authorization");
  if (header != request.headers.end() && header->second == "Bearer " + token) {
    return true;
  }
  // Browsers cannot add a header to a socket or an event stream.
  const auto parameter = request.query.find("token");
  return parameter != request.query.end() && parameter->second == token;
}

/// The router copies `tenant` into every event, so a client cannot name another tenant.
struct caller {
  std::string tenant;
};

/// In this example, a tenant's name is its token. A real service verifies a signed token here.
inline coppice::result<caller> check_token(const coppice::http::request& request) {
  for (const std::string tenant : {"a", "b"}) {
    if (has_token(request, tenant)) {
      return caller{tenant};
    }
  }
  return coppice::fail(coppice::failure_kind::unauthenticated, "send a token");
}

}  // namespace fleet
