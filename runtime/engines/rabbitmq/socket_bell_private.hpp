// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <functional>
#include <mutex>
#include <thread>

namespace coppice::detail {

/// A thread that tells when a socket can be read, for a library that has none of its own.
class socket_bell {
 public:
  socket_bell();
  ~socket_bell();
  socket_bell(const socket_bell&) = delete;
  socket_bell& operator=(const socket_bell&) = delete;

  /// The next calls are about this one, which its owner may close at any time.
  void watch(int socket);
  /// Calls `then` once, on the bell's thread.
  void wait(std::function<void()> then);
  /// After this nothing is called, nor runs any more.
  void forget();

 private:
  void run();
  void wake() const;

  std::mutex calling_;  ///< before the other one
  std::mutex guard_;
  std::function<void()> then_;
  int socket_ = -1;  ///< a copy
  bool over_ = false;
  const int changed_;
  std::thread thread_;
};

}  // namespace coppice::detail
