// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/deferral_scope.hpp>

#include <coppice/actors/detail/tracer.hpp>

namespace coppice::detail {

namespace {

owned_span tagged_origin(tracer& traces, const deferral_tag& tag) {
  if (!tag) return {};
  trace_context from = current_context().value_or(trace_context{});
  if (current_span) current_span->children.fetch_add(1, std::memory_order_relaxed);
  from.deferral = tag;
  return owned_span{new trace_span{traces.shared_from_this(), from}};
}

}  // namespace

deferral_tag received_deferral() noexcept {
  return current_span ? current_span->origin.deferral : deferral_tag{};
}

deferral_tag outgoing_deferral() noexcept {
  return current_span ? current_span->context().deferral : deferral_tag{};
}

deferral_scope::deferral_scope(tracer& traces, const deferral_tag& tag)
    : origin_(tagged_origin(traces, tag)) {}

deferral_scope::deferral_scope()
    : origin_(current_span ? tagged_origin(*current_span->owner, received_deferral())
                           : owned_span{}) {}

void leave_trace(owned_span& x) {
  if (!x || !x->origin.deferral) return x.end();
  x = owned_span{new trace_span{x->owner, {.deferral = x->origin.deferral}}};
}

}  // namespace coppice::detail
