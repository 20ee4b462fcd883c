// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <unordered_map>

#include <caf/resumable.hpp>

#include <coppice/actors/caf/shell_private.hpp>
#include <coppice/actors/detail/core.hpp>

namespace coppice::detail {

/// Measures handler run time per actor class: `coppice_handler_seconds`. Each thread that runs
/// actors has one. It samples at most one event per millisecond, so the other events cost nothing;
/// a handler that suspends counts as several. The sampled actor also measures how long its next
/// event waits for its turn: `coppice_waiting_seconds`.
class handler_times {
 public:
  explicit handler_times(core& home) noexcept : home_(home) {}

  /// Runs a slice of the job, in place of `job.resume`.
  caf::resumable::resume_result resume(caf::resumable& job, execution_unit& unit,
                                       std::size_t budget) {
    const tick now = home_.clock.now();
    if (now == last_) [[likely]]
      return job.resume(&unit, budget);
    last_ = now;
    return timed(job, unit, budget);
  }

 private:
  caf::resumable::resume_result timed(caf::resumable& job, execution_unit& unit,
                                      std::size_t budget);
  metric_series& of(const actor_type& type);

  core& home_;
  tick last_ = 0;
  std::unordered_map<const actor_type*, metric_series*> known_;
};

}  // namespace coppice::detail
