// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/client_socket_private.hpp>

#include <algorithm>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/asio/any_io_executor.hpp>
#include <boost/asio/buffer.hpp>
#include <boost/asio/error.hpp>
#include <boost/asio/execution_context.hpp>
#include <boost/beast/websocket/teardown.hpp>

namespace coppice::http {

/// Like `std::function`, which cannot hold Beast's move-only handlers.
struct pending_operation {
  virtual ~pending_operation() = default;
  virtual void run() = 0;
};
using operation_ptr = std::unique_ptr<pending_operation>;

template <class Function>
operation_ptr make_operation(Function function) {
  struct holder final : pending_operation {
    explicit holder(Function&& f) : body(std::move(f)) {}
    void run() override { body(); }
    Function body;
  };
  return std::make_unique<holder>(std::move(function));
}

/// An Asio executor that only appends to `queue`.
struct deferring_executor {
  bool operator==(const deferring_executor&) const noexcept = default;
  boost::asio::execution_context& query(boost::asio::execution::context_t) const noexcept {
    return *context;
  }
  static constexpr boost::asio::execution::blocking_t::never_t query(
      boost::asio::execution::blocking_t) noexcept {
    return {};
  }
  template <class Function>
  void execute(Function function) const {
    queue->push_back(make_operation(std::move(function)));
  }

  boost::asio::execution_context* context;
  std::vector<operation_ptr>* queue;
};

/// Gives Beast's WebSocket a `client_socket` as its stream. Its handlers run only within `step`,
/// and so on whichever thread has locked the connection. They are discarded with the stream.
class websocket_io {
 public:
  using executor_type = boost::asio::any_io_executor;
  using error_code = boost::system::error_code;

  /// Beast registers its services in `context`, but runs nothing there.
  websocket_io(client_socket& socket, boost::asio::execution_context& context)
      : socket_(socket), context_(context) {}
  websocket_io(const websocket_io&) = delete;
  websocket_io& operator=(const websocket_io&) = delete;

  executor_type get_executor() noexcept { return deferring_executor{&context_, &deferred_}; }

  template <class Buffers, class Handler>
  void async_read_some(const Buffers& into, Handler then) {
    has_read_ = true;
    read_ = make_operation([this, into, then = std::move(then)]() mutable {
      const std::string_view bytes = socket_.input().view();
      const std::size_t count =
          boost::asio::buffer_copy(into, boost::asio::buffer(bytes.data(), bytes.size()));
      socket_.input().consume(count);
      then(bytes.empty() ? error_code{boost::asio::error::eof} : error_code{}, count);
    });
  }

  template <class Buffers, class Handler>
  void async_write_some(const Buffers& from, Handler then) {
    constexpr std::size_t max_copied_bytes = std::size_t{64} * 1024;
    std::string& output = socket_.output();
    const std::size_t count = std::min(boost::asio::buffer_size(from), max_copied_bytes);
    output.resize(output.size() + count);
    boost::asio::buffer_copy(boost::asio::buffer(output) + (output.size() - count), from);
    write_ = make_operation([this, count, then = std::move(then)]() mutable {
      if (socket_.is_broken()) then(error_code{boost::asio::error::broken_pipe}, std::size_t{0});
      else then(error_code{}, count);
    });
  }

  /// Leaves the connection to the stream's owner. Beast would close it with unread input, and the
  /// resulting reset would discard the frames that have not been sent yet.
  template <class Handler>
  friend void async_teardown(boost::beast::role_type, websocket_io& stream, Handler then) {
    stream.deferred_.push_back(
        make_operation([then = std::move(then)]() mutable { then(error_code{}); }));
  }
  /// For Beast's timeouts, which are not used.
  friend void beast_close_socket(websocket_io&) noexcept {}

  /// Completes one operation. False: none can be completed yet.
  bool step() {
    operation_ptr due;
    if (!deferred_.empty()) {
      due = std::move(deferred_.front());
      deferred_.erase(deferred_.begin());
    } else if (write_ && socket_.is_sent()) {
      due = std::move(write_);
    } else if (!read_) {
      return false;
    } else if (socket_.input().empty() && socket_.state() == client_socket::input_state::open) {
      return socket_.receive();
    } else {
      due = std::move(read_);
    }
    due->run();
    return true;
  }
  bool is_reading() const noexcept { return read_ != nullptr; }
  /// Whether a read has begun since the last call, as happens after each part of a frame.
  bool take_activity() noexcept { return std::exchange(has_read_, false); }

 private:
  client_socket& socket_;
  boost::asio::execution_context& context_;
  std::vector<operation_ptr> deferred_;  ///< a few at most
  operation_ptr read_, write_;
  bool has_read_ = false;
};

}  // namespace coppice::http
