// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>

#include <functional>
#include <memory>

namespace coppice::store {

/// Calls a function when the current worker has run the other actors that are ready, so that an
/// actor can collect their requests. The delay is bounded like that of messages to other nodes: see
/// `detail::after_slice`. The function may run on any thread, also after this object is destroyed.
class deferred_signal {
 public:
  deferred_signal(detail::core& home, std::function<void()> signal);
  ~deferred_signal();
  deferred_signal(const deferred_signal&) = delete;
  deferred_signal& operator=(const deferred_signal&) = delete;

  /// Call in a handler. Does nothing if the signal is already pending.
  void schedule();

 private:
  struct state;
  class slice_hook;

  detail::core& home_;
  const std::shared_ptr<state> state_;
};

}  // namespace coppice::store
