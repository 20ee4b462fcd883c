// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/network_thread_private.hpp>

#include <coppice/actors/caf/threads_private.hpp>
#include <coppice/actors/detail/delivery.hpp>

#include <pthread.h>

#include <chrono>
#include <csignal>
#include <future>
#include <utility>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

namespace coppice::tcp {

void without_signals(const std::function<void()>& start) {
  struct mask_scope {
    mask_scope() {
      sigset_t blocked;
      sigfillset(&blocked);
      for (const int fault : {SIGSEGV, SIGBUS, SIGFPE, SIGILL}) sigdelset(&blocked, fault);
      ::pthread_sigmask(SIG_BLOCK, &blocked, &before);
    }
    ~mask_scope() { ::pthread_sigmask(SIG_SETMASK, &before, nullptr); }
    sigset_t before{};
  } const scope;
  start();
}

network_thread::network_thread(detail::core* home)
    : poller_(home ? detail::io_poller::of(*home) : std::make_shared<detail::io_poller>()) {
  bell_.assign(poller_->standby_bell());
  await_bell();
  result<void> started;
  without_signals([&] { started = detail::start_thread(thread_, [this, home] { run(home); }); });
  if (!started) bell_.release();
  started.value();
}

network_thread::~network_thread() {
  stop();
  bell_.release();
  epoll_set_.release();
}

void network_thread::await_bell() {
  bell_.async_wait(boost::asio::posix::stream_descriptor::wait_read,
                   [this](const boost::system::error_code& failed) {
                     if (failed) return;
                     stand_by();
                     await_bell();
                   });
}

void network_thread::stand_by() {
  const bool keeps_polling = poller_->stand_by();
  if (woken_) woken_->hand_over();  // the next task may take long
  if (awaits_epoll_set_) return;
  if (!keeps_polling) return void(epoll_set_.release());
  boost::system::error_code refused;
  if (!epoll_set_.is_open()) epoll_set_.assign(poller_->epoll_set(), refused);
  if (refused) {  // the kernel lacks memory for the registration
    std::this_thread::sleep_for(std::chrono::milliseconds{1});
    return boost::asio::post(io_, [this] { stand_by(); });
  }
  awaits_epoll_set_ = true;
  epoll_set_.async_wait(boost::asio::posix::stream_descriptor::wait_read,
                        [this](const boost::system::error_code& failed) {
                          awaits_epoll_set_ = false;
                          if (!failed) stand_by();
                        });
}

void network_thread::run(detail::core* home) {
  constexpr int batch = 64;
  ::pthread_setname_np(::pthread_self(), home ? "coppice-network" : "coppice-http");
  const auto keeps_running = boost::asio::make_work_guard(io_);
  if (!home) {
    io_.run();
    return;
  }
  detail::delivery woken{*home};  // gives a batch of actors to the workers at once
  woken_ = &woken;
  while (!io_.stopped()) {
    woken.begin();
    io_.run_one();
    for (int i = 1; i < batch && io_.poll_one() > 0;) ++i;
    woken.end(false);
  }
  woken_ = nullptr;
}

void network_thread::call(const std::function<void()>& task) {
  const std::lock_guard lock{stop_mutex_};
  if (!thread_.joinable()) return task();
  const auto done = std::make_shared<std::promise<void>>();
  const std::future<void> is_done = done->get_future();
  boost::asio::post(io_, [this, &task, done] {
    task();
    boost::asio::post(io_, [done] { done->set_value(); });
  });
  is_done.wait();
}

void network_thread::stop() {
  const std::lock_guard lock{stop_mutex_};
  io_.stop();
  if (thread_.joinable()) thread_.join();
  poller_->close();
}

}  // namespace coppice::tcp
