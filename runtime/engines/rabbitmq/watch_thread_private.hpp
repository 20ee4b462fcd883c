// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <functional>
#include <memory>

namespace coppice::detail {

/// A `socket_watch` with a thread of its own, for a client library that has none.
class watch_thread {
 public:
  watch_thread();
  ~watch_thread();
  watch_thread(const watch_thread&) = delete;
  watch_thread& operator=(const watch_thread&) = delete;

  /// Replaces the watched socket. Its owner may close it at any time.
  void watch(int socket);
  /// Calls `then` once, when the socket is readable. Does nothing while an earlier call waits.
  void wait(std::function<void()> then);
  /// Ends the thread and destroys a waiting callback. `watch` starts it again.
  void stop();

 private:
  struct state;
  std::unique_ptr<state> state_;  ///< null: no socket is watched
};

}  // namespace coppice::detail
