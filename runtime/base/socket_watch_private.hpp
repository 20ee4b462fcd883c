// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

namespace coppice::wire {

/// Lets the links' I/O thread also wait on a socket that another component owns. A reply from that
/// socket to another node's request then needs no thread switch, which would cost more than all the
/// other work. Thread-safe.
class socket_watch : public std::enable_shared_from_this<socket_watch> {
 public:
  explicit socket_watch(boost::asio::io_context& io) noexcept : io_(&io) {}

  /// Selects the socket for subsequent calls. Its owner may close it at any time.
  void watch(int socket);
  /// Calls `then` once, when the socket is readable (or writable, with `to_write`). Does not call
  /// it if another socket is being watched by then.
  void wait(bool to_write, std::function<void()> then);
  /// Call before the I/O context is destroyed, when no thread runs it.
  void end() noexcept;

 private:
  std::mutex mutex_;
  boost::asio::io_context* io_;  ///< null after `end`
  std::optional<boost::asio::posix::stream_descriptor> socket_;  ///< a dup; I/O thread only
};

}  // namespace coppice::wire
