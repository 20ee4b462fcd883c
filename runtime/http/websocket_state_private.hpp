// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/peer_progress_private.hpp>

#include <chrono>
#include <cstdint>

namespace coppice::http {

/// Decides when a WebSocket reads, writes, pings, closes and times out. Each event returns the
/// action that the connection must execute. One write is in flight at a time, and the next message
/// is read when the previous one's answer has been written. Pure.
///
///     open            -> finishing   `on_stop`, a binary message, or a failed write during a read
///     open, finishing -> closing     `on_output`, once no answer is outstanding
///     any of these    -> draining    `on_close_completed`, or a read or write that failed
///     any             -> ended       `on_tick`, `on_drained`
class websocket_state {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  enum class phase : std::uint8_t {
    open,  ///< includes the opening handshake
    finishing,  ///< no further message is delivered, but the one in flight is still answered
    closing,  ///< the closing handshake is in progress
    draining,  ///< input is discarded, because closing with unread input resets the connection
    ended
  };
  enum class action : std::uint8_t {
    wait,
    flush,  ///< report the stream's content to `on_output`, if `can_write`
    read,  ///< begin to read the next message, and flush
    deliver,  ///< pass the message to the router
    reject,  ///< set the close code for unsupported data, and flush
    end_events,  ///< end the stream for everything but answers, and flush
    write,  ///< begin to write the next line
    ping,
    close,  ///< begin the closing handshake
    drain,  ///< end the connection's output, and begin to discard its input
    end,  ///< close the connection
    time_out  ///< close the connection, and count a timeout
  };
  struct timeouts {
    /// How long a write may wait while the client acknowledges no bytes.
    std::chrono::milliseconds write;
    /// How long a client may be silent before a ping, and again after it.
    std::chrono::milliseconds ping_interval;
  };
  /// The stream of lines for the client.
  struct output {
    bool has_line = false;
    bool is_at_end = false;  ///< it has ended, and all its lines have been written
    bool is_released = false;  ///< the router will answer no message any more
  };
  /// What the kernel knows about the connection. Each field costs a system call, so `on_tick` uses
  /// a field only if the matching `needs_` query is true.
  struct transport {
    std::uint64_t acknowledged_bytes = 0;  ///< since the connection began
    std::uint64_t unacknowledged_bytes = 0;
    bool has_client_left = false;  ///< the client has closed, and none of its input is unread
  };
  /// How long a stalled client can delay a shutdown, or keep a connection that has finished.
  static constexpr std::chrono::seconds grace_period{1};

  /// The response to the upgrade is being written since `now`. It counts as an answer.
  websocket_state(timeouts limits, time_point now) noexcept : limits_(limits) { begin_write(now); }

  // Events.
  [[nodiscard]] action on_output(output lines, time_point now) noexcept;
  [[nodiscard]] action on_written(bool is_answer, time_point now) noexcept;
  [[nodiscard]] action on_write_failed(time_point now) noexcept;
  [[nodiscard]] action on_message(bool is_binary) noexcept;
  /// The client has closed the socket, broken the protocol or disconnected.
  [[nodiscard]] action on_read_failed(time_point now) noexcept;
  /// Any input has arrived, such as a pong or a part of a message.
  void on_heard(time_point now) noexcept;
  /// `position`: how many bytes have been written to the connection, including the ping.
  /// The client has read all that was written before the last ping.
  void on_pong() noexcept { is_ping_behind_output_ = false; }
  void on_ping_written(std::uint64_t position) noexcept;
  /// The closing handshake has succeeded or failed.
  [[nodiscard]] action on_close_completed(time_point now) noexcept { return drain(now); }
  /// The discarded input has ended.
  [[nodiscard]] action on_drained() noexcept { return end(action::end); }
  /// The listener is stopping.
  [[nodiscard]] action on_stop(time_point now) noexcept;
  [[nodiscard]] action on_tick(transport seen, time_point now) noexcept;

  // Queries.
  phase current() const noexcept { return phase_; }
  bool can_write() const noexcept { return !is_writing_ && phase_ < phase::closing; }
  bool needs_acknowledged_bytes() const noexcept { return is_writing_ || is_awaiting_pong_; }
  bool needs_unacknowledged_bytes() const noexcept {
    return is_writing_ && (is_stopping_ || phase_ >= phase::closing);
  }
  /// `on_tick` does nothing before this time, unless another event comes first.
  time_point next_tick() const noexcept;
  detail::pace pace(time_point now) const noexcept;
  bool needs_client_left() const noexcept { return phase_ == phase::draining; }

 private:
  enum class input : std::uint8_t { idle, reading, awaiting_answer };

  void begin_write(time_point now) noexcept;
  void finish() noexcept;
  action drain(time_point now) noexcept;
  action end(action how) noexcept;
  void record_progress(std::uint64_t acknowledged_bytes, time_point now) noexcept;
  bool is_write_overdue(std::uint64_t unacknowledged_bytes, time_point now) const noexcept;
  action check_silence(time_point now) noexcept;

  timeouts limits_;
  phase phase_ = phase::open;
  input input_ = input::idle;
  // Each of these can hold in any phase.
  bool is_stopping_ = false, is_writing_ping_ = false, is_awaiting_pong_ = false;
  bool has_output_after_ping_ = false, is_ping_behind_output_ = false;
  bool is_writing_ = false;  ///< also in the phases `closing` and `draining`
  detail::peer_progress progress_;
  time_point quiet_since_;
  std::uint64_t ping_position_ = 0;
};

}  // namespace coppice::http
