// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/supervision/calls.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>

namespace coppice::tcp {

/// The reason why a TCP connection was closed. `socket::why_closed` returns it.
enum class close_reason : std::uint8_t {
  none,  ///< it is open
  closed,  ///< the actor has called `close`, or has ended
  peer_closed,
  incomplete_frame,  ///< the peer has closed in the middle of a frame
  broken,  ///< a reset, or another network or TLS error
  frame_too_large,
  slow_peer,  ///< `max_unsent_bytes` was exceeded, or nothing was read for `idle_timeout`
  idle,
  buffer_limit,  ///< the listener's `max_buffered_bytes` or the node's memory was exhausted
  drained,
  revoked,  ///< the peer's certificate is no longer accepted
  quarantined,  ///< the quarantine has refused a frame
  mailbox_full,  ///< the actor's mailbox has dropped a frame
  // With these four reasons, the connection has had no actor:
  handshake_failed,
  connection_limit,
  low_memory,
  start_failed,

  invalid_frame  ///< `find_frame` has rejected the input
};

/// The enumerator's name, which logs and metrics use too.
std::string_view name(close_reason why) noexcept;

/// A function that finds the end of each frame, for a protocol with its own framing. It gets the
/// bytes that have arrived, from the start of a frame. It returns the frame's whole length, which
/// may exceed them; or 0 to be called again with more; or an error to close the connection. Each
/// connection has its own copy, which runs on its actor's thread.
using frame_finder = std::function<result<std::size_t>(std::string_view bytes)>;

/// The request behind `socket::room`.
struct room_request {
  using reply = done;
};

class socket_core;

/// A TCP connection that belongs to one incarnation of an actor. The actor gets its input as
/// `frame` events. The socket closes when the actor ends. The actor of an accepted socket stops
/// when the socket closes, and an actor that has connected fails when the connection is lost.
/// `tcp::listener` and `tcp::connect` create sockets; see docs/concepts/tcp.md.
///
/// Copies refer to the same connection. Thread-safe, and no function blocks. A default-constructed
/// socket is closed.
class socket {
 public:
  socket() noexcept = default;
  explicit socket(std::shared_ptr<socket_core> core) noexcept : core_(std::move(core)) {}

  /// Sends `bytes` as one frame, with its length or delimiter. False: it is not sent, because the
  /// socket is closed, the peer has fallen too far behind, or the bytes are too long for the length
  /// field or contain the delimiter. True does not mean that the peer has received them.
  bool write(std::string_view bytes) const;
  /// Closes the socket once its writes are flushed. The actor of an accepted socket stops. No
  /// further event of this socket is delivered.
  void close() const;
  /// Ends the output after what was written. Frames keep arriving.
  void half_close() const;
  /// Waits until the kernel has taken all writes. Await it like an `ask` of the actor `self`. It
  /// fails with `unreachable` when the socket closes, as it does if its peer stops reading.
  asked<room_request> room(const actor_base& self,
                           std::chrono::milliseconds deadline = std::chrono::hours{24}) const;
  /// Replaces the option for this connection, and restarts the wait for a frame. Throws
  /// `bad_result` unless it is between 0 and 30 days.
  void idle_timeout(std::chrono::milliseconds timeout) const;

  /// What was written, and has not yet been passed to the kernel.
  std::size_t unsent_bytes() const;
  /// `host:port`, with a numeric host.
  std::string peer_address() const;
  /// The common name of the peer's verified certificate, or else its first DNS name. Empty without
  /// a certificate.
  std::string peer_name() const;
  /// `close_reason::none` while the socket is open.
  close_reason why_closed() const;
  /// Unique within the actor system. 0 for a default-constructed socket.
  std::uint64_t number() const noexcept;

 private:
  std::shared_ptr<socket_core> core_;
};

/// The event for one incoming frame, without its length or delimiter. The next one is delivered
/// when the handler of this one has finished, including its awaits.
struct frame {
  std::string bytes;
  std::uint64_t socket_number = 0;

  /// For an actor with several sockets.
  bool of(const socket& x) const noexcept { return x.number() == socket_number; }
  friend auto identifying_fields(const frame& f) { return std::tie(f.bytes); }
};

/// The event that tells an actor that its peer sends no further frames, but may still read. An
/// actor that lists this event is not stopped then, and calls `stop` or `close` after its last
/// write.
struct half_closed {
  using runtime_only = void;
  std::uint64_t socket_number = 0;

  bool of(const socket& x) const noexcept { return x.number() == socket_number; }
};

}  // namespace coppice::tcp
