// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/io_poller_private.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/tcp/transport_private.hpp>

#include <sys/types.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace coppice::tcp {

/// The transport of a connected, non-blocking TCP or Unix socket.
class socket_transport final : public transport {
 public:
  static constexpr std::size_t max_read_bytes = std::size_t{64} * 1024;

  /// The poller must outlive the transport. Without one, the transport cannot wait.
  socket_transport(unique_fd socket, std::string peer, detail::io_poller* poller,
                   std::size_t read_bytes = max_read_bytes);

  status read(std::string& to) override;
  status write(std::string_view& bytes) override;
  void wait(direction of, std::shared_ptr<waiter> who) override;
  void wait_for_handler(std::shared_ptr<waiter> who) override;
  void finish() override;
  void reset_on_close() override;
  bool is_delivered() override { return unacknowledged_bytes() == 0; }
  std::string peer_address() const override { return peer_; }
  std::string failure() const override;
  bool uses_reserved_descriptor() override;
  void set_costly(bool is_costly) override;
  std::uint64_t acknowledged_bytes() const noexcept override {
    return written_bytes_ - unacknowledged_bytes();
  }
  void acknowledge_input() override;
  void widen_send_buffer() override;
  std::size_t bulk_input_bytes() const noexcept override {
    return has_large_receive_buffer_ ? unread_bytes() : 0;
  }
  bool has_large_receive_buffer() const noexcept override { return has_large_receive_buffer_; }

  int descriptor() const noexcept { return socket_.get(); }
  /// Has the kernel probe a quiet peer.
  void keep_alive();
  /// Like `read` for one byte, which stays unread.
  status peek(std::optional<char>& first);
  /// Whether the peer has ended its output or reset the connection, even if input is unread.
  bool has_peer_closed() const noexcept;
  bool has_unread_input() const noexcept { return unread_bytes() > 0; }
  /// Written bytes that the peer's kernel has not acknowledged. 0 if unknown.
  std::uint64_t unacknowledged_bytes() const noexcept;
  /// All that the kernel has taken, whether acknowledged or not.
  std::uint64_t written_bytes() const noexcept { return written_bytes_; }
  std::uint64_t received_bytes() const noexcept { return received_bytes_; }

 private:
  /// Shortens `into` to what has arrived.
  status receive(std::span<char>& into, int flags);
  status status_after_error(direction of, std::uint64_t changes);
  void check_receive_buffer();
  std::size_t unread_bytes() const noexcept;

  const unique_fd socket_;
  const std::string peer_;
  const std::size_t read_bytes_;
  std::optional<detail::io_source> source_;
  std::uint64_t written_bytes_ = 0, received_bytes_ = 0;
  int error_ = 0;
  bool is_tcp_ = true, has_large_receive_buffer_ = false;
};

}  // namespace coppice::tcp
