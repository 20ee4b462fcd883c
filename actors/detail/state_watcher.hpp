// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace coppice::detail {

/// What a cell tells the keeper of a state that outlives the incarnation. All calls are on the
/// thread that runs the cell.
class state_watcher {
 public:
  /// A timer that is not one of the start was set, was cancelled, or has fired for good.
  virtual void on_timers_changed() noexcept = 0;
  /// A coroutine handler or hook has returned.
  virtual void on_turn_end() noexcept = 0;
  /// The incarnation runs no further handler, and its timers are about to end. `has_failed`: it
  /// has crashed, or was killed without having been told to stop.
  virtual void on_finish(bool has_failed) noexcept = 0;

 protected:
  ~state_watcher() = default;
};

/// Where such a state is between incarnations. The cell's factory has it.
struct state_place {
  state_watcher* watcher = nullptr;  ///< of the current incarnation
};

}  // namespace coppice::detail
