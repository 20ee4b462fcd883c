// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/reactor_private.hpp>

#include <coppice/runtime/wire/poller_private.hpp>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/posix/stream_descriptor.hpp>

namespace coppice::detail {

struct reactor::state {
  boost::asio::io_context io;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> work{io.get_executor()};
  coppice::wire::poller threads{io};
};

reactor::reactor(core& home) : state_(std::make_unique<state>()) {
  constexpr std::chrono::microseconds longest_spin{50};
  state_->threads.start(&home, longest_spin);
  home.at_stop.add(this, [this] {
    state_->work.reset();
    state_->threads.join();
  });
}

reactor::~reactor() { state_->io.stop(); }

struct watched_fd::state {
  boost::asio::posix::stream_descriptor stream;
};

watched_fd::watched_fd(reactor& by, unique_fd descriptor)
    : state_(new state{{by.state_->io, descriptor.get()}}), number_(descriptor.release()) {}

watched_fd::~watched_fd() = default;

void watched_fd::wait(bool to_write, std::function<void()> then) {
  using boost::asio::posix::descriptor_base;
  state_->stream.async_wait(to_write ? descriptor_base::wait_write : descriptor_base::wait_read,
                            [call = std::move(then)](const boost::system::error_code& cancelled) {
                              if (!cancelled) call();
                            });
}

}  // namespace coppice::detail
