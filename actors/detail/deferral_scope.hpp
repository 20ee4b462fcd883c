// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/actors/detail/trace_scope.hpp>

namespace coppice::detail {

class tracer;

/// The tag of the message that is being handled; empty: it has none.
deferral_tag received_deferral() noexcept;
/// The tag that a message gets if it is made now; empty: none.
deferral_tag outgoing_deferral() noexcept;

/// Tags the envelopes and stored messages that are made while it exists. Must not span a
/// `co_await`. An empty tag changes nothing.
class deferral_scope {
 public:
  deferral_scope(tracer& traces, const deferral_tag& tag);
  /// Passes on `received_deferral()`, for a handler of the runtime that forwards its message.
  deferral_scope();

 private:
  const owned_span origin_;
  const trace_scope scope_{origin_ ? origin_.get() : current_span};
};

/// Takes a message out of its trace, and keeps its tag.
void leave_trace(owned_span& x);

}  // namespace coppice::detail
