// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>

#include <functional>
#include <memory>

namespace coppice::detail {

/// Waits for descriptors on the threads of a `wire::poller`, until its actor system stops. Those
/// threads run the actors that they wake, so a round trip needs no other thread.
class reactor {
 public:
  /// Throws `std::system_error` without threads or descriptors.
  explicit reactor(core& home);
  ~reactor();

 private:
  friend class watched_fd;
  struct state;
  const std::unique_ptr<state> state_;
};

/// Owns a descriptor. One thread at a time may use it.
class watched_fd {
 public:
  watched_fd(reactor& by, unique_fd descriptor);
  ~watched_fd();

  int get() const noexcept { return number_; }
  /// Each calls `then` at most once, on the reactor's thread, possibly after this object has ended.
  void when_readable(std::function<void()> then) { wait(false, std::move(then)); }
  void when_writable(std::function<void()> then) { wait(true, std::move(then)); }

 private:
  void wait(bool to_write, std::function<void()> then);

  struct state;
  const std::unique_ptr<state> state_;
  const int number_;
};

}  // namespace coppice::detail
