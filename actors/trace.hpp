// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>

#include <coppice/actors/detail/trace_span.hpp>

namespace coppice {

class actor_base;

/// The W3C `traceparent` of the current turn, for a client library that Coppice does not
/// instrument. Empty: the turn is not part of a trace. Call it in a handler or a continuation.
inline std::string traceparent(const actor_base&) { return detail::current_traceparent(); }

}  // namespace coppice
