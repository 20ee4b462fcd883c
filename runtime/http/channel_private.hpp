// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/wire/tls_private.hpp>

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/tcp.hpp>

namespace coppice::http {

/// A connection's bytes, plain or through TLS. One reader and one writer at a time, all on
/// one thread. What is begun keeps the channel alive and is called back once, never from within the
/// call that began it; after `close` with an error.
class channel : public std::enable_shared_from_this<channel> {
 public:
  using error_code = boost::system::error_code;
  using done = std::function<void(error_code, std::size_t)>;
  using pieces = std::array<boost::asio::const_buffer, 2>;

  explicit channel(boost::asio::ip::tcp::socket socket) : socket_(std::move(socket)) {}

  /// For connecting, and for bytes that need not be understood.
  boost::asio::ip::tcp::socket& socket() noexcept { return socket_; }

  /// Speaks TLS from now on. `expected`: the node that has to be there, empty for any of the
  /// cluster. Fails with `protocol_error` and `why`; or with `wrong_protocol_type`: who connected
  /// does not speak TLS, and from now on may be answered without encryption.
  void secure(std::shared_ptr<const wire::tls_context> with, bool outgoing, std::string expected,
              std::function<void(error_code)> then);

  void read(boost::asio::mutable_buffer into, done then);
  /// All of it. The bytes stay where they are until `then`.
  void write(const pieces& what, done then);
  /// Nothing more will be written: the peer is told, behind what is in flight.
  void finish();
  void close();

  /// Written bytes that the peer's kernel has not acknowledged. 0 if unknown.
  std::uint64_t unacknowledged_bytes() noexcept;
  /// All bytes that it has acknowledged so far. 0 if unknown.
  std::uint64_t acknowledged_bytes() noexcept;
  /// Whether the peer has ended its output or reset the connection, even if input is unread.
  bool has_peer_closed() noexcept;
  /// When encrypted bytes last arrived, even if they completed no record.
  std::chrono::steady_clock::time_point last_received() const noexcept { return last_received_; }
  bool is_encrypted() const noexcept { return tls_ != nullptr; }
  /// The node in the peer's certificate; empty without TLS.
  std::string peer() const { return tls_ ? tls_->peer() : std::string{}; }
  /// Of a `protocol_error`, said of the peer: "it showed no certificate".
  std::string why() const { return tls_ ? tls_->why() : std::string{}; }
  /// See `tls_stream::recheck`.
  std::string recheck(const std::shared_ptr<const wire::tls_context>& current) {
    return tls_ ? tls_->recheck(current) : std::string{};
  }

 private:
  void shake_hands(std::function<void(error_code)> then);
  void receive(std::function<void(error_code)> then);
  void flush();
  bool seal();
  void written(error_code how);

  boost::asio::ip::tcp::socket socket_;
  bool outgoing_ = false, finishing_ = false;
  std::unique_ptr<wire::tls_stream> tls_;
  std::vector<std::byte> received_;  ///< as it came; read by `tls_` until that asks for more
  std::vector<std::byte> sealed_;  ///< in flight to the peer if `sending_`
  bool sending_ = false, was_filled_ = false;
  std::chrono::steady_clock::time_point last_received_{};
  error_code broken_;  ///< what was in flight has not arrived
  pieces plain_{};  ///< of a write, not encrypted yet
  std::size_t plain_bytes_ = 0;
  done then_;  ///< of that write
};

}  // namespace coppice::http
