// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <pthread.h>

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <stop_token>
#include <thread>
#include <utility>

namespace coppice::detail {

/// Calls `step` until the thread is destroyed. Each call returns the pause before the next one.
inline std::jthread periodic_thread(const char* name,
                                    std::function<std::chrono::milliseconds()> step) {
  return std::jthread{[name, step = std::move(step)](const std::stop_token& stop) {
    ::pthread_setname_np(::pthread_self(), name);
    std::mutex mutex;
    std::condition_variable_any stopped;
    while (!stop.stop_requested()) {
      const std::chrono::milliseconds pause = step();
      std::unique_lock lock{mutex};
      stopped.wait_for(lock, stop, pause, [] { return false; });
    }
  }};
}

}  // namespace coppice::detail
