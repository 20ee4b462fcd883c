// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/http/http.hpp>

/// What the HTTP listener and client add to traces. Names follow OpenTelemetry's conventions.
namespace coppice::http {

/// The span of a request that has just arrived; null: it is not traced. Any thread.
detail::owned_span server_span(const detail::cell& listener, const request& arrived);
/// The listener has not passed the request on.
void note_refused(const detail::owned_span& x, const detail::cell& listener, errc why);
/// Adds `traceparent` to the request unless it has one, and describes it in the current span.
void trace_fetch(fetch& outgoing);
/// `x` may be null. A status from `first_error` on is a failure.
void note_status(detail::trace_span* x, unsigned status, unsigned first_error);

}  // namespace coppice::http
