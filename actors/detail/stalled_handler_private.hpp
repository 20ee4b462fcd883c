// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>

#include <cstdint>
#include <vector>

namespace coppice::detail {

/// A handler of the program that has kept its thread for longer than the stall limit, without
/// the time in which that thread has waited for a core.
struct stalled_handler {
  stall what;
  int thread = 0;  ///< its kernel id
  const cell* actor = nullptr;  ///< only for comparisons, because it may have ended
  std::uint64_t message = 0;  ///< the actor's `handled()`
  bool is_overdue = false;  ///< it has outlived its request
};

/// Any thread. Empty under the deterministic executor.
std::vector<stalled_handler> stalled_handlers(core& home);

/// How many periods have begun in which handlers exceed the stall limit only because their threads
/// wait for a core. Any thread. 0 under the deterministic executor.
std::uint64_t count_starvation_episodes(core& home);

}  // namespace coppice::detail
