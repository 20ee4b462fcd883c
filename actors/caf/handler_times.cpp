// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/handler_times_private.hpp>

#include <chrono>

namespace coppice::detail {

caf::resumable::resume_result handler_times::timed(caf::resumable& job, execution_unit& unit,
                                                   std::size_t budget) {
  this_worker.slice_began = last_;
  if (this_worker.mark) home_.count_messages(*this_worker.mark);
  auto* const x = shell::from(job);
  if (!x) return job.resume(&unit, budget);
  x->time_next_event();
  metric_series& times = of(x->type());  // the job may be destroyed afterwards
  const auto begin = std::chrono::steady_clock::now();
  auto outcome = x->run_slice(1);
  const std::uint32_t handled = this_worker.handled;
  if (handled)
    times.observe(std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count());
  // A job that is requeued with events left wakes another worker, which then takes it.
  if (outcome == caf::resumable::resume_later && !this_worker.yields_to &&
      handled < shell::events_per_slice) {
    outcome = x->run_slice(shell::events_per_slice - 1);
    this_worker.handled += handled;
  }
  return outcome;
}

metric_series& handler_times::of(const actor_type& type) {
  metric_series*& known = known_[&type];
  if (!known)
    known = &home_.metrics.own(metric_kind::histogram, "coppice_handler_seconds",
                               "Handler run time by actor class, sampled.", {{"class", type.name}});
  return *known;
}

}  // namespace coppice::detail
