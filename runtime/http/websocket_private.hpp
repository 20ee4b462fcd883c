// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/peer_progress_private.hpp>
#include <coppice/runtime/http/client_socket_private.hpp>
#include <coppice/runtime/http/request_head_private.hpp>

#include <chrono>
#include <memory>

#include <boost/asio/execution_context.hpp>

namespace coppice::http {

/// A connection after its upgrade (RFC 6455). Its connection's mutex protects it.
class websocket_session {
 public:
  /// These must outlive the session.
  struct parts {
    client_socket& socket;
    stream& lines;
    connection_buffers& buffers;
    boost::asio::execution_context& context;
  };

  /// Begins the response to the handshake.
  static std::unique_ptr<websocket_session> accept(const parts& of, const request_head& upgrade,
                                                   const limits& bounds);
  virtual ~websocket_session() = default;

  /// Does one thing that the socket's state allows. False: there is nothing to do.
  virtual bool step() = 0;
  /// The stream has lines, or has ended.
  virtual void flush() = 0;
  /// Closes once the frame in flight is answered.
  virtual void leave() = 0;
  virtual void on_tick(std::chrono::steady_clock::time_point now) = 0;

  virtual std::chrono::steady_clock::time_point next_tick() const = 0;
  virtual detail::pace pace(std::chrono::steady_clock::time_point now) const = 0;
  virtual bool wants_input() const = 0;
  /// The connection has to be closed.
  virtual bool has_ended() const = 0;
};

}  // namespace coppice::http
