// SPDX-License-Identifier: BSD-3-Clause
// A pool with `max_replicas` gets half of its initial capacity, and then a multiple of it.
#include "coppice_pool_rows.hpp"

#include "coppice_load.hpp"

#include <algorithm>
#include <mutex>
#include <vector>

namespace coppice::bench {

namespace {

using std::chrono::steady_clock;

constexpr std::uint32_t initial_replicas = 4, max_replicas = 64, step_factor = 6;
constexpr period before_step{0, 500}, after_step{before_step.end, before_step.end + 3'000};

/// When each replica started.
struct start_log {
  std::mutex mutex;
  std::vector<steady_clock::time_point> times;
};

class logged_replica : public serial_handler {
 public:
  logged_replica(execution_log* executions, start_log* starts)
      : serial_handler(executions), starts_(starts) {}

  void started() {
    const std::lock_guard lock{starts_->mutex};
    starts_->times.push_back(steady_clock::now());
  }

 private:
  start_log* starts_;
};

struct step_response {
  std::vector<double> started;  ///< for each replica in order, in ms after the step
  double failed_percent = 0;  ///< of the requests after the step
  unsigned workers = 0;
};

step_response measure_step(workload work) {
  start_log starts;
  job_ref fixed, growing;
  loaded_node service{[&](children& top, execution_log* executions) {
    // A closed loop would make the growing pool grow, so capacity is measured on a fixed one.
    fixed = top.replicas<serial_handler>(
        {.id = "fixed", .replicas = initial_replicas, .max_in_flight = 1}, executions);
    growing = top.replicas<logged_replica>({.id = "growing",
                                            .replicas = initial_replicas,
                                            .max_in_flight = 1,
                                            .max_replicas = max_replicas},
                                           executions, &starts);
  }};
  // Refs must not outlive their node.
  const std::vector<destination> to_fixed = {{std::move(fixed), work}};
  const std::vector<destination> to_growing = {{std::move(growing), work}};
  const double capacity = service.measure_capacity(to_fixed)[0];
  request_list schedule =
      make_schedule({{0, before_step, capacity / 2}, {0, after_step, capacity * step_factor}});
  steady_clock::time_point start;
  service.run(schedule, to_growing, [&start](steady_clock::time_point at) { start = at; });

  step_response response{{}, failed_percent(due_in(schedule, after_step)), service.workers()};
  const std::lock_guard lock{starts.mutex};
  for (const steady_clock::time_point at : starts.times)
    response.started.push_back(std::chrono::duration<double, std::milli>{at - start}.count() -
                               after_step.begin);
  return response;
}

}  // namespace

void pool_growth(std::chrono::seconds) {
  const step_response waiting = measure_step(workload::waits);
  constexpr std::size_t needed = std::size_t{initial_replicas} * step_factor;
  const bool has_grown = waiting.started.size() >= needed;
  report("pool_growth", has_grown ? waiting.started[needed - 1] : 1'000 * after_step.seconds(),
         "ms");
  report("pool_growth_size", static_cast<double>(waiting.started.size()), "replicas");
  report("pool_growth_failed", waiting.failed_percent, "%");

  const step_response computing = measure_step(workload::computes);
  const double useful = std::max(initial_replicas, computing.workers);
  report("pool_growth_cpu", static_cast<double>(computing.started.size()) / useful, "times");
}

}  // namespace coppice::bench
