// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <caf/actor_system.hpp>
#include <caf/execution_unit.hpp>
#include <caf/scheduler/abstract_coordinator.hpp>

namespace coppice::detail {

/// A thread that runs jobs.
class execution_unit : public caf::execution_unit {
 public:
  explicit execution_unit(caf::actor_system* system) : caf::execution_unit(system) {}
};

/// The base of Coppice's schedulers.
class scheduler_base : public caf::scheduler::abstract_coordinator {
 public:
  explicit scheduler_base(caf::actor_system& system) : abstract_coordinator(system) {}
};

}  // namespace coppice::detail
