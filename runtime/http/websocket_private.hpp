// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/channel_private.hpp>
#include <coppice/runtime/http/request_head_private.hpp>

namespace coppice::http {

/// A connection after its upgrade (RFC 6455). All members run on the server's I/O thread.
class websocket_session {
 public:
  /// Completes the handshake. `on_end` must close the channel; it may be called several times.
  static std::shared_ptr<websocket_session> accept(std::shared_ptr<channel> over,
                                                   const request_head& upgrade,
                                                   std::shared_ptr<stream> lines,
                                                   std::shared_ptr<connection_buffers> buffers,
                                                   const limits& bounds,
                                                   std::function<void()> on_end);
  virtual ~websocket_session() = default;

  /// The stream has lines, or has ended.
  virtual void flush() = 0;
  /// Closes once the frame in flight is answered.
  virtual void leave() = 0;
  virtual void on_tick(std::chrono::steady_clock::time_point now) = 0;
  virtual std::chrono::steady_clock::time_point next_tick() const = 0;

  /// Called when `next_tick` may have become earlier.
  std::function<void()> on_change;
};

}  // namespace coppice::http
