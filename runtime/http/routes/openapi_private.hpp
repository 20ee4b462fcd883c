// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/routes/route_rules_private.hpp>

namespace coppice::http {

/// An OpenAPI 3.0 document. `bindings` has an element for each route. Pure.
std::string openapi_of(const std::string& title, const std::vector<detail::route>& all,
                       const std::vector<route_binding>& bindings);

}  // namespace coppice::http
