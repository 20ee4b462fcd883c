// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::testing {

/// The options of a `tcp_peer` or a `tcp_server`.
struct tcp_peer_options {
  /// Only the port has to match the other side's address.
  std::string address = "127.0.0.1:9000";
  /// The framing, as in `tcp::listener_options`.
  std::uint32_t length_bytes = 0;
  std::string delimiter{};
  /// What `socket::peer_name` returns for a client. The network in memory has no TLS.
  std::string name{};
};

/// The other end of a TCP connection, for tests in virtual time. There, `tcp::listener` and
/// `tcp::connect` use a network in memory, which each actor system has for itself.
///
///     coppice::testing::tcp_peer client{run.system(), {.delimiter = "\n"}};
///     client.write("hello");
///     run.run_until_idle();
///     CHECK(client.read() == std::vector<std::string>{"hello"});
///
/// Destroying a peer closes its connection. A peer may outlive its system. The constructor throws
/// `bad_result` in real time.
class tcp_peer {
 public:
  /// Connects to a listener. If there is none, the peer is closed.
  tcp_peer(system& home, const tcp_peer_options& options);
  tcp_peer(tcp_peer&&) noexcept;
  tcp_peer& operator=(tcp_peer&&) noexcept;
  ~tcp_peer();

  /// Sends one frame. Throws `bad_result` if the bytes do not fit the framing.
  void write(std::string_view bytes);
  /// Sends bytes without framing them.
  void write_raw(std::string_view bytes);
  /// The frames that have arrived since the last call.
  std::vector<std::string> read();
  /// While it is off, the connection takes only 64 KiB, as if the peer had stopped reading.
  void set_reading(bool on);
  /// Ends the output after what was written.
  void half_close();
  /// Breaks the connection. The other side still gets the bytes that have already reached it.
  void reset();
  /// Whether the other side has closed or half-closed. Its last frames can still be read.
  bool is_closed() const;

 private:
  friend class tcp_server;
  class endpoint;

  explicit tcp_peer(std::shared_ptr<endpoint> end) noexcept;

  std::shared_ptr<endpoint> end_;
};

/// A server that an actor's `tcp::connect` reaches in tests in virtual time. It listens until it
/// is destroyed, and may outlive its system. The constructor throws `bad_result` in real time.
class tcp_server {
 public:
  tcp_server(system& home, const tcp_peer_options& options);
  ~tcp_server();

  /// The oldest connection that has not been returned yet.
  std::optional<tcp_peer> accept();

 private:
  struct state;
  std::unique_ptr<state> state_;
};

/// Begins or ends a drain for the listeners, connections and `follow_drain` of a system in virtual
/// time. Its groups are not affected.
void set_draining(system& home, bool on);

}  // namespace coppice::testing
