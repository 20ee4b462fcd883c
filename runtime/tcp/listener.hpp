// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/drain.hpp>
#include <coppice/runtime/tcp/socket.hpp>
#include <coppice/supervision/children.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

namespace coppice::tcp {

/// The options of a `tcp::listener` and of the connections that it accepts.
struct listener_options {
  /// `host:port` or `unix:/path`. Port 0 selects a free port; see `get_listener_state`.
  std::string address = "127.0.0.1:9000";
  /// Each frame begins with its payload's big-endian length in 1, 2 or 4 bytes. 0: it does not.
  std::uint32_t length_bytes = 0;
  /// Each frame ends with these 1 to 16 bytes. With neither option, a frame is what has arrived.
  std::string delimiter{};
  /// A longer incoming payload closes the connection. 1 byte to 1 GiB.
  std::size_t max_frame_bytes = std::size_t{1} << 20;
  /// More unsent bytes close the connection, and half as many pause its input. Neither counts the
  /// first 4 MiB, and a single write may have any size. 1 byte to 4 GiB.
  std::size_t max_unsent_bytes = std::size_t{4} << 20;
  /// Closes a connection whose actor has waited this long for a frame, or whose unsent bytes have
  /// made no progress for as long. Up to 30 days; 0: never.
  std::chrono::milliseconds idle_timeout{300'000};
  /// How long a closing socket counts as a connection. It waits as long for a peer that has stopped
  /// reading, and usually at least 4 minutes. Up to 24 h.
  std::chrono::milliseconds flush_timeout{5'000};
  /// How long a drain waits before it stops the remaining connections. Up to 24 h.
  std::chrono::milliseconds drain_timeout{5'000};
  /// Maximum open connections. A further one replaces one that has never sent a frame, or is
  /// closed. 1 to 10,000,000.
  std::size_t connections = 50'000;
  /// For the unread and unsent bytes of all connections together. Beyond it, those are closed that
  /// have stalled, or have kept theirs longest. It omits 4 MiB for each peer that reads.
  std::size_t max_buffered_bytes = std::size_t{256} << 20;
  /// PEM files: the certificate followed by its intermediates, and the key without a passphrase.
  /// If set, the port serves only TLS 1.3. New connections use replaced files.
  std::string tls_certificate{}, tls_key{};
  /// If set, each client needs a certificate from one of these authorities that is not in the
  /// revocation list. Changes also apply to open connections.
  std::string tls_ca{}, tls_crl{};
  /// Also serves TLS 1.2, with forward-secret AEAD ciphers only.
  bool tls_allow_1_2 = false;
  /// Instead of `length_bytes` or `delimiter`. The actor gets whole frames, and `write` adds
  /// nothing.
  frame_finder find_frame{};
  /// Each connection must begin with a PROXY protocol header of version 1 or 2, which gives its
  /// `peer_address()`. Any sender is trusted, so let only the proxy reach the port.
  bool proxy_protocol = false;
};

/// The request that starts a connection's actor, after the TLS handshake if there is one. It is
/// the last argument of that actor's constructor. The child is always temporary, because its
/// socket ends with it.
struct accepted {
  tcp::socket socket;
  using reply = ref<frame>;
};

/// Tells of a drain. A connection's actor that lists this event gets it without `follow_drain`.
using coppice::draining;

/// A TCP listener's address and status: the reply to `get_listener_state`.
struct listener_state {
  std::string address;  ///< with the port in use
  std::size_t connections = 0;
  bool is_accepting = false;  ///< false during a drain
};
/// Asks a TCP listener for its address, its number of connections and whether it accepts more.
struct get_listener_state {
  static constexpr auto priority = detail::never_shed;
  using reply = listener_state;
};

class acceptor;

/// Accepts TCP connections, and has a dynamic supervisor start an actor for each.
///
///     class echo : public coppice::actor<tcp::frame> {
///      public:
///       explicit echo(const tcp::accepted& a) : socket_(a.socket) {}
///       void on(const tcp::frame& f) { socket_.write(f.bytes); }
///      private:
///       tcp::socket socket_;
///     };
///     ...
///     const auto connections = top.dynamic<echo, tcp::accepted>("connections");
///     top.add<tcp::listener>({.id = "listener", .backoff = {}},
///                            tcp::listener_options{.length_bytes = 2}, connections);
///
/// Its connections stay open when it stops or restarts, because they have their own supervisor.
class listener : public actor<get_listener_state, draining, undrained> {
 public:
  /// Starts listening. If that fails, the actor's start fails with the reason.
  listener(const listener_options& options, const ref<accepted>& connections);
  ~listener();

  listener_state on(const get_listener_state&);
  void on(const draining&);
  void on(const undrained&);

 private:
  struct open_port;

  void listen();

  std::string address_;
  const std::shared_ptr<acceptor> acceptor_;
  std::unique_ptr<open_port> port_;  ///< null during a drain
};

}  // namespace coppice::tcp

template <>
inline constexpr bool coppice::detail::starts_temporary_child<coppice::tcp::accepted> = true;
