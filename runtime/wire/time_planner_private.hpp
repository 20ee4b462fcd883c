// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

namespace coppice::wire {

/// A `socket_carrier` calls `link_events::on_time` every 10 ms, which would keep an idle node
/// awake. If the events also implement this interface, it omits the calls that they do not need.
class time_planner {
 public:
  /// For how long `on_time` has nothing to do, unless a link opens, closes or receives bytes.
  /// Called on the carrier's thread.
  virtual std::chrono::steady_clock::duration time_until_due() = 0;

 protected:
  ~time_planner() = default;
};

}  // namespace coppice::wire
