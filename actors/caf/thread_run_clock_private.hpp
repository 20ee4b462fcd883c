// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

namespace coppice::detail {

/// A steady clock for one thread that leaves out the time in which the kernel has preempted or
/// throttled the thread. A handler that blocks costs time, but a busy machine does not make a
/// handler look slow. It makes system calls at most every 500 us.
class thread_run_clock {
 public:
  std::chrono::nanoseconds now() noexcept;

 private:
  struct sample {
    std::chrono::nanoseconds steady{}, cpu{};
    long waits = -1;  ///< voluntary context switches
  };

  sample last_;
  std::chrono::nanoseconds left_out_{};
  std::chrono::nanoseconds latest_{};  ///< the last result
};

}  // namespace coppice::detail
