// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/fetch.hpp>

#include <string>

/// How the client follows redirects (RFC 9110, 15.4). libcurl does not follow them itself, because
/// it would send the caller's headers to any origin. Pure functions.
namespace coppice::http {

/// Whether `answer` is a redirect that can be followed automatically.
bool is_redirect(const fetch& sent, const response& answer);

/// The request that follows a redirect to the absolute URL `location`, or why there is none.
result<fetch> redirected(fetch sent, unsigned status, const std::string& location);

}  // namespace coppice::http
