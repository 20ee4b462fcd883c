// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string>

namespace fleet {

/// Version 1 of a twin's state. The type is needed for as long as the store may hold such records.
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

/// What the service knows about one locker. Unlike version 1, it has a fractional `battery` and no
/// `signal`. Changing a field's type or removing a field requires a migration.
struct twin_v2 {
  std::string tenant;
  std::string region;
  std::string firmware;  ///< as last reported; empty until the first telemetry arrives
  std::string wanted;  ///< the firmware that the locker was last told to install
  std::string rollout;  ///< the rollout that waits for this locker, if any
  bool online = false;
  double battery = 0;  ///< in percent

  static constexpr int schema_version = 2;
  using previous_version = twin_v1;

  /// Converts a record of version 1 when it is loaded.
  static twin_v2 upgrade(const twin_v1& old) {
    return {
        .tenant = old.tenant,
        .region = old.region,
        .firmware = old.firmware,
        .wanted = old.wanted,
        .rollout = old.rollout,
        .online = old.online,
        .battery = static_cast<double>(old.battery),
    };
  }

  /// Lets nodes that know only version 1 read new records, during a rolling upgrade and after a
  /// rollback.
  static twin_v1 downgrade(const twin_v2& current) {
    return {
        .tenant = current.tenant,
        .region = current.region,
        .firmware = current.firmware,
        .wanted = current.wanted,
        .rollout = current.rollout,
        .online = current.online,
        .battery = static_cast<int>(current.battery),
        .signal = 0,
    };
  }
};

/// The rest of the service uses this name, so a migration changes only this file.
using twin_state = twin_v2;

}  // namespace fleet
