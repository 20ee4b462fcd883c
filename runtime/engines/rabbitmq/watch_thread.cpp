// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/rabbitmq/watch_thread_private.hpp>

#include <coppice/runtime/base/socket_watch_private.hpp>

#include <atomic>
#include <thread>
#include <utility>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

namespace coppice::detail {

using coppice::wire::socket_watch;

struct watch_thread::state {
  /// Cancelling the wait releases its callback, and the thread then runs out of work.
  ~state() {
    boost::asio::post(io, [this] {
      socket->end();
      keep_running.reset();
    });
    thread.join();
  }

  boost::asio::io_context io;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> keep_running{
      io.get_executor()};
  std::shared_ptr<socket_watch> socket = std::make_shared<socket_watch>(io);
  std::atomic<bool> waiting{false};
  std::thread thread{[this] { io.run(); }};
};

watch_thread::watch_thread() = default;

watch_thread::~watch_thread() = default;

void watch_thread::watch(int socket) {
  if (!state_) state_ = std::make_unique<state>();
  state_->socket->watch(socket);
  state_->waiting = false;
}

void watch_thread::wait(std::function<void()> then) {
  if (!state_ || state_->waiting.exchange(true)) return;
  state_->socket->wait(false, [waiting = &state_->waiting, then = std::move(then)] {
    *waiting = false;
    then();
  });
}

void watch_thread::stop() { state_.reset(); }

}  // namespace coppice::detail
