// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/chaos/chaos_plan.hpp>
#include <coppice/runtime/command/up_client.hpp>

#include <chrono>
#include <string>

/// `coppice chaos`: injects faults on a schedule, and judges how the service recovers.
namespace coppice::command::chaos {

/// A validated command line.
struct run_options {
  plan_options plan{};
  std::string probe{}, check{};  ///< shell commands; empty: none
  std::chrono::milliseconds gap{0};  ///< how long the probe may fail
  std::chrono::milliseconds recovery{0};  ///< how long the cluster may need after a fault
  std::chrono::milliseconds check_timeout{0};
  std::string repeat{};  ///< the command that repeats this run
};

/// Returns 0 if the service has passed, 1 if not, or 128 plus the number of the signal that ended
/// the run.
int execute(const cluster_config& config, up_client& up, const run_options& options,
            const terminal& to);

}  // namespace coppice::command::chaos
