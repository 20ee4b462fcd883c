// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/socket_watch_private.hpp>

#include <boost/asio/post.hpp>

#include <fcntl.h>

#include <utility>

namespace coppice::wire {

using descriptor = boost::asio::posix::stream_descriptor;

void socket_watch::watch(int socket) {
  std::lock_guard lock{mutex_};
  if (!io_) return;
  const int copy = ::fcntl(socket, F_DUPFD_CLOEXEC, 0);
  boost::asio::post(*io_, [self = shared_from_this(), io = io_, copy] {
    if (copy >= 0) self->socket_.emplace(*io, copy);
    else self->socket_.reset();
  });
}

void socket_watch::wait(bool to_write, std::function<void()> then) {
  std::lock_guard lock{mutex_};
  if (!io_) return;
  boost::asio::post(*io_, [self = shared_from_this(), to_write, call = std::move(then)]() mutable {
    if (!self->socket_) return;
    self->socket_->async_wait(to_write ? descriptor::wait_write : descriptor::wait_read,
                              [then = std::move(call)](const boost::system::error_code& cancelled) {
                                if (!cancelled) then();
                              });
  });
}

void socket_watch::end() noexcept {
  std::lock_guard lock{mutex_};
  socket_.reset();
  io_ = nullptr;
}

}  // namespace coppice::wire
