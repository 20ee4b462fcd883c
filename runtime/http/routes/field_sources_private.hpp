// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/detail/route.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/http/routes/json_document_private.hpp>

/// The values that a request's query and headers give to a route's fields. Pure. `body` must be an
/// object, and the functions with one throw `json_mistake`.
namespace coppice::http {

/// Rejects a field of the body for which the query or a header has another value.
void reject_contradictions(const detail::route& route, const request& asked,
                           const detail::json_document& body);

/// Adds those values to the body, whose own values they replace.
void add_query_and_headers(const detail::route& route, const request& asked,
                           detail::json_document& body);

/// The header `Idempotency-Key` of a request that may change something, if the route has no field
/// for it. Otherwise null.
std::unique_ptr<const detail::request_key> key_beside_event(const detail::route& route,
                                                            const request& asked);
/// Throws `json_mistake` if the query would set a field that is not `bound`.
void reject_query_fields(const detail::route& route, const request& asked,
                         const detail::bound_fields& bound, const detail::json_document& body);

}  // namespace coppice::http
