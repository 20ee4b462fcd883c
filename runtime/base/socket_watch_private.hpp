// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

namespace coppice::wire {

/// A socket of somebody else's that the thread of the links looks after, too. An answer that it
/// brings to an ask of another node's needs no change of threads, which would take longer than all
/// the rest. Any thread.
class socket_watch : public std::enable_shared_from_this<socket_watch> {
 public:
  explicit socket_watch(boost::asio::io_context& io) noexcept : io_(&io) {}

  /// The next calls are about this one, which its owner may close at any time.
  void watch(int socket);
  /// Calls `then` once, when it can be read, or written; never, if another one is watched by then.
  void wait(bool to_write, std::function<void()> then);
  /// The context is about to end, and nobody runs it.
  void end() noexcept;

 private:
  std::mutex guard_;
  boost::asio::io_context* io_;  ///< null: it has ended
  std::optional<boost::asio::posix::stream_descriptor> socket_;  ///< a copy; of the links' thread
};

}  // namespace coppice::wire
