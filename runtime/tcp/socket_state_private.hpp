// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/base/peer_progress_private.hpp>
#include <coppice/runtime/tcp/framing_private.hpp>
#include <coppice/runtime/tcp/socket.hpp>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

namespace coppice::tcp {

using detail::tick;

struct socket_rules {
  framing frames;
  std::size_t max_unsent_bytes = 0;
  tick idle_ms = 0, flush_ms = 0, drain_ms = 0;
  bool is_outgoing = false;
  std::size_t spare_bytes = 0;  ///< `spare_output_bytes`, except for a network in memory
};

/// When a socket reads, delivers, stops its actor and closes. Pure: after any input, the shell
/// sends `unsent`, and executes `next` until that returns `none`.
///
/// The input ends with the first close reason, whereupon the actor is stopped. The output stays
/// open for the actor's last writes, and then goes through these phases:
///
///     open       -> flushing    `close`, which the actor's exit implies. `half_close` stays `open`
///     flushing   -> lingering   all is sent. Closing with unread input would reset the connection
///     lingering  -> closed      the peer has closed too, or has acknowledged all and is quiet
///     any        -> closed      `abort`, or the flush has stalled
class socket_state {
 public:
  static constexpr tick never = std::numeric_limits<tick>::max();
  /// How long a server's actor may take to finish its work after the peer's last frame.
  static constexpr tick settle_ms = 60'000;
  /// A peer whose input pauses for this long is probably reading, and will cause no reset.
  static constexpr tick quiet_ms = 500;
  static constexpr std::size_t max_gathered_bytes = std::size_t{16} * 1024;

  enum class action : std::uint8_t {
    none,
    report_handshake,  ///< it has succeeded, unless there is a `reason`
    deliver,  ///< the payload; answered by `on_frame_handled`
    deliver_first,  ///< the same, ahead of the actor's other messages
    search,  ///< in `lend_input`; answered by `on_searched` or `end`
    advance_frame,  ///< the one in flight moves to the front of the mailbox
    withdraw_events,  ///< those in the mailbox are discarded
    read,  ///< without waiting for readiness; answered by `on_read`
    tell_half_closed,
    tell_draining,
    check_actor,  ///< answered by `on_actor_checked`
    report_reason,
    stop_actor,
    finish_output,
    give_up_place,  ///< its flush goes on, but it no longer counts as a connection
    close_transport,  ///< with a reset if `has_lost_output`
    retire  ///< both the transport and the actor have ended
  };

  enum class room : std::uint8_t { available, awaited, closed };

  /// `rules` must be valid until `retire`.
  socket_state(const socket_rules& rules, tick handshake_deadline) noexcept
      : rules_(rules), idle_ms_(rules.idle_ms), handshake_deadline_(handshake_deadline) {}

  action next(tick now, std::string& payload);
  /// When `next` must be called again, even without any input.
  tick deadline() const noexcept;

  // The transport.
  bool wants_input() const noexcept;
  std::string& input() noexcept { return decoder_.input(); }
  void on_established() noexcept { handshake_deadline_ = never; }
  /// A read has appended this many bytes to `input`.
  void on_read(std::size_t bytes, tick now) noexcept;
  /// `failure` is empty if the peer has ended its output in an orderly way.
  void on_input_ended(const std::string& failure);
  std::string_view unsent() const noexcept { return unsent_.view(); }
  /// `is_pending`: the transport has taken bytes that it has not sent yet.
  void on_sent(std::size_t bytes, bool is_pending, tick now);
  /// Frames that have already arrived are still delivered.
  void on_write_failed(const std::string& failure);
  bool can_send() const noexcept { return output_ != phase::closed && !is_output_broken_; }
  /// `is_delivered`: see `transport`; it matters only while `is_lingering`.
  void on_tick(bool is_delivered, tick now) noexcept;
  bool is_lingering() const noexcept { return output_ == phase::lingering; }
  /// When `on_acknowledged` is due.
  tick next_progress_check() const noexcept;
  /// `bytes`: all since the connection began.
  void on_acknowledged(std::uint64_t bytes, tick now) noexcept;
  detail::pace pace(tick now) const noexcept;
  bool has_stalled_for(tick ms) const noexcept {
    return has_output() && progress_.has_stalled_for(std::chrono::milliseconds{ms});
  }

  // The actor.
  void on_attached(bool takes_half_closed, tick now) noexcept;
  /// The actor has ended, or there will be none.
  void on_detached(tick now);
  void on_frame_handled(tick now) noexcept;
  void on_frame_postponed(bool is_postponed, tick now) noexcept;
  void on_actor_checked(bool is_busy);
  byte_queue lend_input() noexcept { return decoder_.lend(); }
  void on_searched(byte_queue bytes, std::size_t length, tick now) noexcept;
  void set_idle_timeout(tick ms, tick now) noexcept;
  bool can_write() const noexcept {
    return output_ == phase::open && !is_output_broken_ && !is_half_closing_;
  }
  /// Requires `can_write`, and a payload that the framing accepts.
  void write(std::string_view payload, tick now);
  /// Whether the output is worth delaying, because the replies to further frames that have
  /// already arrived can leave in the same system call.
  bool may_gather() const noexcept;
  bool has_more_input() const noexcept { return decoder_.buffered() > 0; }
  void half_close() noexcept { is_half_closing_ = true; }
  room output_room() const noexcept;

  void on_drain(bool is_draining, tick now) noexcept;
  /// Stops the input and the actor. Only the first reason counts.
  void end(close_reason why, std::string_view details = {});
  /// Also ends the output, after what has been written.
  void close(close_reason why, tick now, std::string_view details = {});
  /// Like `close`, but the flush has no spare time, and leaves its last part to the kernel.
  void hurry_flush(tick now);
  /// Also discards the output.
  void abort(close_reason why, std::string_view details = {});

  close_reason reason() const noexcept { return reason_; }
  const std::string& details() const noexcept { return details_; }
  bool has_lost_output() const noexcept { return has_lost_output_; }
  bool has_peer_finished() const noexcept { return has_input_ended_ && !is_output_broken_; }
  /// It is open, and owes its handshake or its first frame.
  bool is_silent() const noexcept;
  std::size_t buffered() const noexcept { return decoder_.buffered() + unsent_.size(); }
  std::size_t allocated() const noexcept { return decoder_.allocated() + unsent_.allocated(); }

 private:
  enum class phase : std::uint8_t { open, flushing, lingering, closed };
  enum class actor_phase : std::uint8_t { unborn, starting, running, stopping, ended };

  void enforce_limits(tick now);
  action next_input(tick now, std::string& payload);
  action after_last_frame(tick now);
  action next_output();
  bool has_output() const noexcept { return !unsent_.empty() || is_output_pending_; }
  /// Only a server pauses its input. If both sides did, each could wait for the other to read.
  bool is_backed_up() const noexcept {
    return !rules_.is_outgoing && unsent_.size() > rules_.max_unsent_bytes / 2 + rules_.spare_bytes;
  }
  /// The peer is probably busy reading, so its silence is no idle time.
  bool has_much_output() const noexcept {
    return !rules_.is_outgoing && unsent_.size() > rules_.max_unsent_bytes / 2;
  }
  tick idle_deadline() const noexcept;
  /// How long the output may make no progress.
  tick patience() const noexcept;

  const socket_rules& rules_;
  frame_decoder decoder_;
  byte_queue unsent_;
  std::string details_;  ///< of the reason; before there is one, of the transport's failure
  tick idle_ms_, idle_since_ = 0, last_input_ = 0;
  detail::peer_progress progress_;
  std::size_t largest_write_ = 0;  ///< among the unsent ones, or more
  tick handshake_deadline_, drain_deadline_ = never, settle_deadline_ = never;
  tick flush_deadline_ = never;
  phase output_ = phase::open;
  actor_phase actor_ = actor_phase::unborn;
  close_reason reason_ = close_reason::none;
  bool has_input_ended_ = false, is_output_broken_ = false, is_output_pending_ = false;
  bool has_lost_output_ = false, is_frame_in_flight_ = false, has_had_frame_ = false;
  bool is_frame_postponed_ = false, is_searching_ = false, is_half_closing_ = false;
  bool takes_half_closed_ = false, is_check_due_ = true, is_in_hurry_ = false;
  bool is_delivered_ = false;  ///< at the last tick while it was lingering
  // The actions that were returned.
  bool told_half_closed_ = false, told_draining_ = false, is_reported_ = false;
  bool is_transport_closed_ = false, is_output_finished_ = false, has_advanced_frame_ = false;
  bool has_withdrawn_events_ = false, has_given_up_place_ = false;
};

}  // namespace coppice::tcp
