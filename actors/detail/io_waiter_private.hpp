// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

namespace coppice::detail {

enum class io_event : std::uint8_t {
  input,  ///< the socket may have bytes to read, or its input has ended
  output,  ///< the socket may have room, or has failed
  posted  ///< another thread has left something for the waiter
};

/// Gets the events of a socket. They arrive on any thread, possibly at the same time, and possibly
/// after the socket has been closed. `on_ready` must not block, and must not run a program's code
/// on a worker.
class io_waiter {
 public:
  virtual void on_ready(io_event what) = 0;

 protected:
  ~io_waiter() = default;
};

}  // namespace coppice::detail
