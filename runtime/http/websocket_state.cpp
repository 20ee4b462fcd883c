// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/websocket_state_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::http {

websocket_state::action websocket_state::on_output(output lines, time_point now) noexcept {
  if (!can_write()) return action::wait;
  // A topic can end the stream while a message is in flight, whose answer then still follows.
  const bool is_done = input_ == input::awaiting_answer
                           ? lines.is_released && lines.is_at_end
                           : (phase_ == phase::finishing && !is_stopping_) || lines.is_at_end;
  if (!is_done && !lines.has_line) return action::wait;
  begin_write(now);
  has_output_after_ping_ = true;
  if (!is_done) return action::write;
  phase_ = phase::closing;
  return action::close;
}

websocket_state::action websocket_state::on_written(bool is_answer, time_point now) noexcept {
  if (phase_ >= phase::draining) return action::wait;
  is_writing_ = false;
  if (!is_answer) return action::flush;
  if (phase_ != phase::open) {
    input_ = input::idle;
    return action::flush;
  }
  input_ = input::reading;
  on_heard(now);
  return action::read;
}

websocket_state::action websocket_state::on_write_failed(time_point now) noexcept {
  if (input_ != input::reading) return drain(now);
  // The pending read may be completing the client's closing handshake.
  finish();
  return action::wait;
}

websocket_state::action websocket_state::on_message(bool is_binary) noexcept {
  input_ = input::idle;
  if (phase_ != phase::open) return action::wait;
  if (is_binary) {
    finish();
    return action::reject;
  }
  input_ = input::awaiting_answer;
  return action::deliver;
}

websocket_state::action websocket_state::on_read_failed(time_point now) noexcept {
  input_ = input::idle;
  return drain(now);
}

void websocket_state::on_heard(time_point now) noexcept {
  quiet_since_ = now;
  is_awaiting_pong_ = false;
}

void websocket_state::on_ping_written(std::uint64_t position) noexcept {
  is_writing_ping_ = false;
  ping_position_ = position;
}

websocket_state::action websocket_state::on_stop(time_point now) noexcept {
  is_stopping_ = true;
  progress_.start(now);  // the grace period begins at the stop
  finish();
  // A backlog of further events could disconnect the client before its answer.
  return action::end_events;
}

websocket_state::action websocket_state::on_tick(transport seen, time_point now) noexcept {
  if (phase_ == phase::ended) return action::wait;
  // A read that begins after the end of the input has been reported may never complete.
  if (needs_client_left() && seen.has_client_left) return end(action::end);
  if (needs_acknowledged_bytes()) record_progress(seen.acknowledged_bytes, now);
  if (is_write_overdue(seen.unacknowledged_bytes, now))
    return end(phase_ == phase::draining ? action::end : action::time_out);
  return check_silence(now);
}

websocket_state::time_point websocket_state::next_tick() const noexcept {
  if (needs_acknowledged_bytes()) return {};
  const bool is_listening = phase_ == phase::open && input_ == input::reading;
  return is_listening ? quiet_since_ + limits_.ping_interval : time_point::max();
}

detail::pace websocket_state::pace(time_point now) const noexcept {
  if (is_writing_) return progress_.current_pace();
  if (input_ != input::reading) return detail::pace::unknown;
  return detail::peer_progress::pace_of_input(now - quiet_since_);
}

void websocket_state::begin_write(time_point now) noexcept {
  is_writing_ = true;
  progress_.start(now);
}

void websocket_state::finish() noexcept {
  if (phase_ == phase::open) phase_ = phase::finishing;
}

websocket_state::action websocket_state::drain(time_point now) noexcept {
  if (phase_ >= phase::draining) return action::wait;
  phase_ = phase::draining;
  begin_write(now);
  on_heard(now);
  return action::drain;
}

websocket_state::action websocket_state::end(action how) noexcept {
  return std::exchange(phase_, phase::ended) == phase::ended ? action::wait : how;
}

/// A write or a ping can wait for long behind earlier output, although the client keeps reading.
void websocket_state::record_progress(std::uint64_t acknowledged_bytes, time_point now) noexcept {
  const std::uint64_t before = progress_.acknowledged();
  progress_.on_checked(acknowledged_bytes, now);
  if (before == acknowledged_bytes) return;
  if (is_awaiting_pong_ && (is_writing_ping_ || before < ping_position_)) quiet_since_ = now;
}

bool websocket_state::is_write_overdue(std::uint64_t unacknowledged_bytes,
                                       time_point now) const noexcept {
  if (!is_writing_) return false;
  if (progress_.has_stalled_for(limits_.write)) return true;
  if (!needs_unacknowledged_bytes()) return false;
  time_point since = progress_.progress_at();
  const bool is_delivered = unacknowledged_bytes == 0;
  // A slow reader acknowledges in large steps, and its input would reset a closed connection.
  if (!is_delivered || !is_stopping_) since = std::max(since, quiet_since_);
  // A stalled client must not delay a shutdown, nor keep a finished connection.
  return (is_stopping_ || is_delivered) && now - since > grace_period;
}

websocket_state::action websocket_state::check_silence(time_point now) noexcept {
  // Nothing is read while the actor works, so silence then says nothing about the client.
  if (phase_ != phase::open || input_ != input::reading) return action::wait;
  // A proxy acknowledges a ping that then waits in its buffers, behind the earlier output.
  const bool may_be_reading = is_awaiting_pong_ && is_ping_behind_output_;
  if (now - quiet_since_ < limits_.ping_interval ||
      (may_be_reading && now - quiet_since_ < limits_.write))
    return action::wait;
  if (std::exchange(is_awaiting_pong_, true)) return end(action::time_out);
  is_ping_behind_output_ = std::exchange(has_output_after_ping_, false) || is_ping_behind_output_;
  quiet_since_ = now;
  return std::exchange(is_writing_ping_, true) ? action::wait : action::ping;
}

}  // namespace coppice::http
