// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/stalled_handler_private.hpp>
#include <coppice/runtime/crash/stack_trace_private.hpp>

#include <optional>

namespace coppice::detail {

struct thread_sample {
  culprit who;
  raw_stack stack;
};

/// Interrupts the handler's thread with SIGURG, and waits for at most 100 ms. Empty: the handler
/// has returned, the thread takes no signals or is in a system call whose result a signal would
/// change, or the program uses that signal itself.
std::optional<thread_sample> sample_thread(const stalled_handler& of);

}  // namespace coppice::detail
