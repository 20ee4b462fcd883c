// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/rabbitmq/socket_bell_private.hpp>

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cstdint>
#include <utility>

namespace coppice::detail {

socket_bell::socket_bell() : changed_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {
  thread_ = std::thread{[this] { run(); }};
}

socket_bell::~socket_bell() {
  {
    const std::lock_guard lock{guard_};
    over_ = true;
  }
  wake();
  thread_.join();
  ::close(changed_);
  if (socket_ >= 0) ::close(socket_);
}

void socket_bell::wake() const { ::eventfd_write(changed_, 1); }

void socket_bell::watch(int socket) {
  const int copy = ::fcntl(socket, F_DUPFD_CLOEXEC, 0);
  {
    const std::lock_guard lock{guard_};
    if (socket_ >= 0) ::close(socket_);
    socket_ = copy;
    then_ = nullptr;
  }
  wake();
}

void socket_bell::wait(std::function<void()> then) {
  {
    const std::lock_guard lock{guard_};
    if (std::exchange(then_, std::move(then))) return;  // it waits already
  }
  wake();
}

void socket_bell::forget() {
  const std::lock_guard none_runs{calling_};
  const std::lock_guard lock{guard_};
  then_ = nullptr;
}

void socket_bell::run() {
  for (;;) {
    pollfd both[] = {{changed_, POLLIN, 0}, {-1, POLLIN, 0}};
    {
      const std::lock_guard lock{guard_};
      if (over_) return;
      if (then_) both[1].fd = socket_;
    }
    ::poll(both, 2, -1);
    if (std::uint64_t count = 0; both[0].revents && ::read(changed_, &count, sizeof count) > 0)
      continue;  // it may be another socket by now
    const std::lock_guard runs{calling_};
    std::function<void()> then;
    {
      const std::lock_guard lock{guard_};
      if (both[1].revents && both[1].fd == socket_) then = std::exchange(then_, nullptr);
    }
    if (then) then();
  }
}

}  // namespace coppice::detail
