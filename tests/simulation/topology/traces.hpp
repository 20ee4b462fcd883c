// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "history.hpp"
#include "plan.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/system.hpp>

/// With an odd seed, two thirds of the messages start a trace whose id names them, and half of
/// those are sampled. Each handler must then run in the trace of its own message, or in none.
namespace topology {

inline std::optional<coppice::detail::trace_context> trace_of(const plan& p, std::size_t message) {
  if (p.seed % 2 == 0 || message % 3 == 0) return std::nullopt;
  return coppice::detail::trace_context{{1, message}, 1, message % 3 == 1};
}

inline coppice::detail::trace_scope sending(const plan& p, coppice::system& home,
                                            std::size_t message) {
  using namespace coppice::detail;
  return trace_scope{core_of(home).traces->resume(trace_of(p, message), span_kind::server)};
}

/// To be called in the handler. Reminders do not continue a trace.
inline void check_trace(const plan& p, history& seen, std::size_t message) {
  const auto expected = trace_of(p, message), actual = coppice::detail::current_context();
  if (actual ? expected && actual->trace == expected->trace && actual->sampled == expected->sampled
             : !expected || p.uses_reminders())
    return;
  seen.seen_by_actors.push_back(
      {violation_kind::wrong_trace,
       '#' + std::to_string(message) + " is handled by execution " +
           std::to_string(seen.executions.size() - 1) + " in " +
           (actual ? "the trace of #" + std::to_string(actual->trace.low) : "no trace")});
}

}  // namespace topology
