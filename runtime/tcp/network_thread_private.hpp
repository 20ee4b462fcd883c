// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/io_poller_private.hpp>

#include <functional>
#include <memory>
#include <mutex>
#include <thread>

#include <boost/asio/io_context.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

namespace coppice::detail {
class delivery;
}

namespace coppice::tcp {

/// Runs `start` with all signals blocked but those of faults, so that a thread that it starts
/// leaves the others to the thread that waits for them.
void without_signals(const std::function<void()>& start);

/// The thread that accepts, dials and keeps deadlines, and that is the standby thread of an
/// `io_poller`. Its handlers never overlap. Thread-safe.
class network_thread {
 public:
  /// The workers of `home` serve the sockets, and the thread must be stopped before that system
  /// ends. Null: the thread serves them itself. Throws `bad_result` if it cannot be started.
  explicit network_thread(detail::core* home);
  ~network_thread();
  network_thread(const network_thread&) = delete;
  network_thread& operator=(const network_thread&) = delete;

  boost::asio::io_context& io() noexcept { return io_; }
  detail::io_poller& poller() noexcept { return *poller_; }
  bool is_current() noexcept { return io_.get_executor().running_in_this_thread(); }

  /// Runs `task` on the thread, and waits for it and for the handlers that it cancels. After `stop`
  /// it runs on the caller's thread. Not from the thread itself.
  void call(const std::function<void()>& task);
  /// Waits for the thread. No further task of the poller begins.
  void stop();

 private:
  void run(detail::core* home);
  void await_bell();
  void stand_by();

  boost::asio::io_context io_{1};
  const std::shared_ptr<detail::io_poller> poller_;
  /// The poller owns both descriptors. The second is assigned only while it is needed, because
  /// each of its events would wake the thread.
  boost::asio::posix::stream_descriptor bell_{io_}, epoll_set_{io_};
  bool awaits_epoll_set_ = false;
  detail::delivery* woken_ = nullptr;  ///< null without an actor system
  std::mutex stop_mutex_;
  std::thread thread_;
};

}  // namespace coppice::tcp
