// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/memory_pressure.hpp>

#include <coppice/actors/detail/admission_control.hpp>
#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/core.hpp>

namespace coppice::detail {

bool is_refused_for_memory(const core& home, const node& x) noexcept {
  if (home.memory != memory_pressure::critical || x.type->kind != node_kind::request) return false;
  const auto& asked = static_cast<const request&>(x);
  return !attempt_of(asked) && shedding_priority(asked) < priority_level::critical;
}

}  // namespace coppice::detail
