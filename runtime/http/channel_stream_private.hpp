// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/channel_private.hpp>

#include <boost/asio/post.hpp>
#include <boost/beast/core/buffers_range.hpp>
#include <boost/beast/websocket/teardown.hpp>

namespace coppice::http {

/// Adapts a channel to the stream interface of Beast's WebSocket. Unencrypted traffic goes directly
/// to the socket, which avoids allocating a handler for each frame.
class channel_stream {
 public:
  using executor_type = boost::asio::ip::tcp::socket::executor_type;

  explicit channel_stream(channel& over) : channel_(over) {}

  executor_type get_executor() noexcept { return next_layer().get_executor(); }
  boost::asio::ip::tcp::socket& next_layer() noexcept { return channel_.socket(); }

  template <class Buffers, class Handler>
  void async_read_some(const Buffers& into, Handler then) {
    has_read_ = true;
    if (channel_.is_encrypted())
      for (const boost::asio::mutable_buffer one : boost::beast::buffers_range_ref(into))
        if (one.size() > 0) return channel_.read(one, copyable(std::move(then)));
    next_layer().async_read_some(into, std::move(then));
  }

  template <class Buffers, class Handler>
  void async_write_some(const Buffers& from, Handler then) {
    if (!channel_.is_encrypted()) return next_layer().async_write_some(from, std::move(then));
    // One record for all buffers, because Beast splits headers into many small ones.
    auto record = std::make_shared<std::vector<std::byte>>(
        std::min(boost::asio::buffer_size(from), wire::tls_stream::record_bytes));
    boost::asio::buffer_copy(boost::asio::buffer(*record), from);
    channel_.write({boost::asio::buffer(*record), {}},
                   [record, done = copyable(std::move(then))](channel::error_code failed,
                                                              std::size_t n) { done(failed, n); });
  }

  /// Leaves the connection to the stream's owner. Beast would close it with unread input, and the
  /// resulting reset would discard the frames that have not been sent yet.
  template <class Handler>
  friend void async_teardown(boost::beast::role_type, channel_stream& stream, Handler then) {
    boost::asio::post(stream.get_executor(),
                      [then = std::move(then)]() mutable { then(channel::error_code{}); });
  }

  /// Whether a read has begun since the last call, as happens after each part of a frame.
  bool take_activity() noexcept { return std::exchange(has_read_, false); }

 private:
  template <class Handler>
  static channel::done copyable(Handler then) {
    return [shared = std::make_shared<Handler>(std::move(then))](
               channel::error_code failed, std::size_t n) { (*shared)(failed, n); };
  }

  channel& channel_;
  bool has_read_ = false;
};

}  // namespace coppice::http
