// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/byte_queue_private.hpp>
#include <coppice/runtime/tcp/socket_transport_private.hpp>
#include <coppice/runtime/tcp/tls_transport_private.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

namespace coppice::http {

/// The transport of one client of a server, with the bytes that wait in either direction. Each
/// readiness event allows one bounded read or write, so that a fast client cannot keep a thread.
/// Calls must not overlap.
class client_socket {
 public:
  static constexpr std::size_t read_bytes = std::size_t{16} * 1024;
  static constexpr std::size_t write_bytes = std::size_t{256} * 1024;

  enum class input_state : std::uint8_t {
    open,
    ended,  ///< or failed; `input` may still have bytes
    not_tls,  ///< the client has begun without TLS, and can be answered in the same way
    tls_refused  ///< the handshake has failed; see `tls`
  };

  /// With `tls`, the client has to begin with a handshake.
  client_socket(unique_fd socket, std::string peer, detail::io_poller& poller,
                std::shared_ptr<const wire::tls_context> tls);

  void on_ready(detail::io_event what) noexcept;
  /// Has `who` called when the output can continue, and if `wants_input` when input has arrived.
  template <class Waiter>
  void wait(Waiter& who, bool wants_input) {
    if (wants_input && !awaits_input_) {
      is_readable_ = false;
      awaits_input_ = true;
      link_->wait(detail::io_event::input, who.shared_from_this());
    }
    if (!is_sent() && !awaits_output_) {
      is_writable_ = false;
      awaits_output_ = true;
      link_->wait(detail::io_event::output, who.shared_from_this());
    }
  }

  detail::byte_queue& input() noexcept { return input_; }
  input_state state() const noexcept { return state_; }
  /// Reads into `input`. False: nothing can have changed.
  bool receive();
  /// Reads without decrypting, and keeps nothing. False: nothing has arrived.
  bool discard();
  /// Whether input is unread. If not, `wait` reports the next change.
  bool peek();
  /// Whether `discard` has reached the end.
  bool is_drained() const noexcept { return is_drained_; }

  /// Append to it, unless a body that was passed to `add_body` is still being sent.
  std::string& output() noexcept { return head_; }
  /// Appends to the output. A large body is not copied.
  void add_body(std::string body);
  void send();
  std::size_t unsent_bytes() const noexcept { return head_.size() + body_.size() - sent_; }
  bool is_sent() const {
    return head_.empty() && body_.empty() && (is_broken_ || !link_->has_unsent());
  }
  /// A write has failed. Further output is discarded.
  bool is_broken() const noexcept { return is_broken_; }
  /// Tells the client that no more output follows. Output that was not sent yet is discarded.
  void finish();

  /// Leaves out the room for one read, which every connection may have.
  std::size_t buffered_bytes() const noexcept;
  tcp::socket_transport& plain() const noexcept { return *plain_; }
  /// Null unless the client has begun a handshake.
  tcp::tls_transport* tls() const noexcept { return tls_; }
  /// When bytes last arrived, even if they completed no TLS record.
  std::chrono::steady_clock::time_point last_received() const noexcept { return last_received_; }

 private:
  bool begin_tls();
  void clear_output() noexcept;

  tcp::socket_transport* plain_ = nullptr;
  tcp::tls_transport* tls_ = nullptr;
  std::unique_ptr<tcp::transport> link_;  ///< owns both
  std::shared_ptr<const wire::tls_context> expected_tls_;  ///< until the first byte
  detail::byte_queue input_;
  std::string head_, body_;
  std::size_t sent_ = 0;  ///< of both
  std::chrono::steady_clock::time_point last_received_{};
  input_state state_ = input_state::open;
  bool is_readable_ = false, awaits_input_ = false, is_drained_ = false;
  bool is_writable_ = true, awaits_output_ = false, is_broken_ = false;
};

}  // namespace coppice::http
