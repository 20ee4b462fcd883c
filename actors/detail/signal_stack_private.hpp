// SPDX-License-Identifier: BSD-3-Clause
#pragma once

namespace coppice::detail {

/// Gives the calling thread a stack for signal handlers, so that they can report a stack overflow.
/// It does nothing if the thread has one, or if there is no memory.
class signal_stack {
 public:
  signal_stack() noexcept;
  ~signal_stack();
  signal_stack(const signal_stack&) = delete;
  signal_stack& operator=(const signal_stack&) = delete;

 private:
  void* memory_ = nullptr;
};

}  // namespace coppice::detail
