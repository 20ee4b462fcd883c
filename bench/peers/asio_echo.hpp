// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/write.hpp>

/// The reference for `tcp_echo`: one thread that echoes bytes, without frames, limits or deadlines.
namespace coppice::bench {

struct echo_session {
  using error_code = boost::system::error_code;

  static void accept(boost::asio::ip::tcp::acceptor& from) {
    from.async_accept([&from](error_code failed, boost::asio::ip::tcp::socket accepted) {
      accepted.set_option(boost::asio::ip::tcp::no_delay{true}, failed);
      read(std::make_shared<echo_session>(echo_session{std::move(accepted)}));
      accept(from);
    });
  }
  static void read(const std::shared_ptr<echo_session>& self) {
    self->socket.async_read_some(
        boost::asio::buffer(self->bytes), [self](error_code failed, std::size_t count) {
          if (failed) return;
          boost::asio::async_write(self->socket, boost::asio::buffer(self->bytes, count),
                                   [self](error_code, std::size_t) { read(self); });
        });
  }

  boost::asio::ip::tcp::socket socket;
  std::array<char, 1'024> bytes{};
};

inline void serve_asio_echo(const char* host, std::uint16_t port) {
  boost::asio::io_context io{1};
  boost::asio::ip::tcp::acceptor acceptor{io, {boost::asio::ip::make_address(host), port}};
  echo_session::accept(acceptor);
  io.run();
}

}  // namespace coppice::bench
