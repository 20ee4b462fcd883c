// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>

/// Replaces examples/fleet/twin_state.hpp in the target fleet_1, which knows nothing of version 2.
namespace fleet {

/// Deliberately a copy: the upgrade test must fail if an edit makes the example's `twin_v1` unable
/// to read these records.
struct twin_v1 {
  std::string tenant;
  std::string region;
  std::string firmware;
  std::string wanted;
  std::string rollout;
  bool online = false;
  int battery = 0;
  int signal = 0;
};

using twin_state = twin_v1;

}  // namespace fleet
