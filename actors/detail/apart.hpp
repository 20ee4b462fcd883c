// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <exception>
#include <system_error>
#include <thread>

/// CAF, Coppice and other libraries keep `thread_local` objects. An object owned by a global is
/// destroyed on the main thread after all of them, so using them then would access freed memory.
namespace coppice::detail {

/// The `thread_local` objects of this thread have been destroyed, or are about to be.
bool thread_ends() noexcept;

/// Runs `f` on a temporary thread and waits for it. Rethrows what `f` throws. If no thread can be
/// started, `f` runs on the calling thread.
template <class F>
void on_new_thread(const F& f) {
  std::exception_ptr thrown;
  std::thread other;
  try {
    other = std::thread{[&] {
      try {
        f();
      } catch (...) {
        thrown = std::current_exception();
      }
    }};
  } catch (const std::system_error&) {
    f();
    return;
  }
  other.join();
  if (thrown) std::rethrow_exception(thrown);
}

/// Runs `f` where `thread_local` objects are alive: on the calling thread, unless that is exiting.
template <class F>
void apart(const F& f) {
  if (thread_ends()) on_new_thread(f);
  else f();
}

}  // namespace coppice::detail
