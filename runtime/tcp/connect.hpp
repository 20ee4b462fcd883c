// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/listener.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace coppice::tcp {

/// The options of `tcp::connect`. Fields without a comment mean the same as in `listener_options`.
struct connect_options {
  std::string address{};
  std::uint32_t length_bytes = 0;
  std::string delimiter{};
  std::size_t max_frame_bytes = listener_options{}.max_frame_bytes;
  std::size_t max_unsent_bytes = listener_options{}.max_unsent_bytes;
  std::chrono::milliseconds idle_timeout = listener_options{}.idle_timeout;
  std::chrono::milliseconds flush_timeout = listener_options{}.flush_timeout;
  /// For resolving the host, connecting and the TLS handshake together. 1 ms to 24 h.
  std::chrono::milliseconds connect_timeout{3'000};
  /// Uses TLS 1.3, and requires a certificate for the address's host. Each file below implies it.
  bool tls = false;
  /// The client's certificate and key, if the server requires them.
  std::string tls_certificate{}, tls_key{};
  /// The authorities to trust instead of the system's, or the server's own certificate.
  std::string tls_ca{};
  /// Also offers TLS 1.2, with forward-secret AEAD ciphers only. Implies `tls`.
  bool tls_allow_1_2 = false;
  frame_finder find_frame{};
};

class connect_attempt;

/// The request behind `connect`.
struct connect_request {
  static constexpr auto priority = detail::never_shed;
  std::shared_ptr<connect_attempt> attempt;
  using reply = socket;

  static asked<connect_request> send(const actor_base& from, const connect_options& options);
};

/// Opens an outgoing TCP connection for this incarnation of `self`. Await the result like that of
/// an `ask`. It is the socket, or `unreachable` with the reason. Throws `bad_result` for invalid
/// options.
///
///     void started() {
///       coppice::postpone<report>(*this, true);
///       tcp::connect(*this, options_).then([this](const coppice::result<tcp::socket>& opened) {
///         socket_ = opened.value();
///         socket_.write("ping");  // a proxy accepts connections even while its server is down
///       });
///     }
///     void on(const tcp::frame&) { coppice::postpone<report>(*this, false); }
///
/// When the connection is lost, the actor fails, and its supervisor's backoff reconnects. Do not
/// await the connection in the `started` of a static child, because an unavailable server would
/// delay the node's start. See docs/concepts/tcp.md.
template <class Actor>
asked<connect_request> connect(const Actor& self, const connect_options& options) {
  static_assert(Actor::address::template accepts<frame>,
                "coppice: an actor that connects must list tcp::frame among its events");
  static_assert(
      !requires { typename Actor::durable_turns; },
      "coppice: a durable actor cannot own a socket, because its writes would not wait "
      "for its commits: send to a plain actor that owns the socket");
  return connect_request::send(self, options);
}

}  // namespace coppice::tcp
