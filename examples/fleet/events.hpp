// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/coppice.hpp>

#include <string>
#include <string_view>
#include <tuple>

/// The events that several actors use. Every other event is declared beside its receiver.
///
/// The tenant is part of each key, so tenants that choose the same id do not share an actor.
namespace fleet {

/// From a rollout to a twin: tell the locker to install a firmware.
struct install {
  static constexpr std::string_view name = "fleet.install";
  std::string tenant;
  std::string id;  ///< of the locker
  std::string rollout;  ///< receives `installed`; empty if no rollout waits for the result
  std::string firmware;
  std::string signature;
  static constexpr auto key = std::tuple{&install::tenant, &install::id};
  using reply = coppice::done;
};

/// From a twin to a rollout: the locker now runs the new firmware.
struct installed {
  static constexpr std::string_view name = "fleet.installed";
  std::string tenant;
  std::string rollout;
  std::string locker;
  static constexpr auto key = std::tuple{&installed::tenant, &installed::rollout};
  using reply = coppice::done;
};

/// A reminder that an actor sets for itself: a rollout's timeout, or the time of the report.
struct due {
  static constexpr std::string_view name = "fleet.due";
};

}  // namespace fleet
