// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/base/protocol.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <vector>

/// The protocol between the nodes of a machine and their store process, over a Unix socket next to
/// the store file. A process that may open that file may use the socket.
namespace coppice::store {

/// The first field of both greetings, in every protocol. Protocol 1 has used the values 1 and 2.
inline constexpr std::uint64_t protocol = detail::protocol_version + 1;
struct hello {
  std::uint64_t protocol = store::protocol;
  std::string node;
};
struct welcome {
  std::uint64_t protocol = store::protocol;
  std::uint64_t number = 0;  ///< greater than all numbers that this store has issued
  std::string store_id{};  ///< see `database::id`
  std::uint32_t batches_in_flight = 1;  ///< the limit for this client
};
/// Its changes are applied before its reads. A client's batches are applied and answered in order.
struct batch {
  std::vector<change> changes;
  std::vector<look> looks;
};
/// The client sends the reads again that have no result in `looks`.
struct outcome {
  /// 0: success. Otherwise the first read without a result has failed.
  std::uint8_t code = 0;
  std::string why{};
  std::vector<written> changes{};
  std::vector<record> looks{};
};

/// Why a node and the store process at `socket` refuse each other.
std::string other_protocol_text(const std::string& socket);

std::string socket_of(const std::string& file);
/// Replaces a socket that has no listener. Errors: `running`, another process listens on it;
/// `later`: see `is_transient_errno`.
result<int> listen_at(const std::string& path);
/// Returns a negative number if no process listens on the socket.
int dial(const std::string& path) noexcept;

/// Frames messages on a stream, each with a four-byte length prefix. Never blocks.
class framed_connection {
 public:
  /// A larger message closes the connection.
  static constexpr std::size_t max_bytes = std::size_t{64} << 20;
  /// The limit for one request or one result. The rest is for what else its message holds.
  static constexpr std::size_t max_payload_bytes = std::size_t{60} << 20;

  framed_connection() noexcept = default;
  explicit framed_connection(int socket) noexcept : socket_(socket) {}

  int socket() const noexcept { return socket_.get(); }
  bool is_open() const noexcept { return socket() >= 0; }
  void close() noexcept { socket_.reset(); }

  template <class T>
  void put(const T& message) {
    const std::size_t at = out_.size();
    out_.resize(at + 4);
    detail::writer to{out_};
    encode(to, message);
    finish(at);
  }
  /// Writes as much as the socket accepts. This and `receive` close the connection if the peer has.
  void send();
  /// Reads the available bytes.
  void receive();
  std::size_t input_buffer_size() const noexcept { return in_.size(); }
  bool has_more_to_write() const noexcept { return written_ < out_.size(); }
  /// False: the next message is incomplete, or is malformed, which closes the connection.
  template <class T>
  bool get(T& message) {
    const std::span<const std::byte> bytes = next();
    if (bytes.empty()) return false;
    detail::reader from{bytes, 4 * max_bytes};
    if (decode(from, message)) return true;
    close();
    return false;
  }

 private:
  void finish(std::size_t at) noexcept;
  std::span<const std::byte> next();

  unique_fd socket_;
  std::vector<std::byte> out_, in_;
  std::size_t written_ = 0, read_ = 0;
};

}  // namespace coppice::store
