// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/rabbitmq/watch_thread_private.hpp>

#include <coppice/runtime/base/socket_watch_private.hpp>

#include <atomic>
#include <thread>
#include <utility>

#include <boost/asio/executor_work_guard.hpp>

namespace coppice::detail {

using coppice::wire::socket_watch;

struct watch_thread::state {
  boost::asio::io_context io;
  std::shared_ptr<socket_watch> socket = std::make_shared<socket_watch>(io);
  std::atomic<bool> waiting{false};
  std::thread thread{[this] {
    const auto keep_running = boost::asio::make_work_guard(io);
    io.run();
  }};
};

watch_thread::watch_thread() : state_(std::make_unique<state>()) {}

watch_thread::~watch_thread() { stop(); }

void watch_thread::watch(int socket) {
  state_->socket->watch(socket);
  state_->waiting = false;
}

void watch_thread::wait(std::function<void()> then) {
  if (state_->waiting.exchange(true)) return;
  state_->socket->wait(false, [this, then = std::move(then)] {
    state_->waiting = false;
    then();
  });
}

void watch_thread::stop() {
  if (!state_->thread.joinable()) return;
  state_->io.stop();
  state_->thread.join();
  state_->socket->end();
}

}  // namespace coppice::detail
