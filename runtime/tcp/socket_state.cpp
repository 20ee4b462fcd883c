// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/socket_state_private.hpp>

#include <algorithm>
#include <chrono>
#include <utility>

namespace coppice::tcp {

namespace {

using std::chrono::milliseconds;

detail::peer_progress::time_point as_time(tick at) noexcept {
  return detail::peer_progress::time_point{milliseconds{at}};
}
tick as_tick(detail::peer_progress::time_point at) noexcept {
  return std::chrono::duration_cast<milliseconds>(at.time_since_epoch()).count();
}

}  // namespace

socket_state::action socket_state::next(tick now, std::string& payload) {
  enforce_limits(now);
  if (is_half_closing_ && can_send() && !has_output() && !std::exchange(is_output_finished_, true))
    return action::finish_output;
  if (reason_ == close_reason::none && actor_ == actor_phase::running)
    if (const action due = next_input(now, payload); due != action::none) return due;
  const bool has_ended = reason_ != close_reason::none;
  if (actor_ == actor_phase::unborn && (has_ended || handshake_deadline_ == never)) {
    actor_ = actor_phase::starting;
    last_input_ = now;
    if (has_ended) on_detached(now);
    return action::report_handshake;
  }
  if (!has_ended) return action::none;
  decoder_.clear();
  if (!std::exchange(is_reported_, true)) return action::report_reason;
  if (now >= flush_deadline_ && can_send() && !std::exchange(has_given_up_place_, true))
    return action::give_up_place;
  if (actor_ != actor_phase::running) return next_output();
  if (reason_ == close_reason::closed && (is_frame_in_flight_ || told_half_closed_) &&
      !std::exchange(has_withdrawn_events_, true))
    return action::withdraw_events;
  actor_ = actor_phase::stopping;
  return action::stop_actor;
}

void socket_state::enforce_limits(tick now) {
  // One write's size says nothing about the peer.
  if (unsent_.size() > rules_.max_unsent_bytes + rules_.spare_bytes + largest_write_)
    abort(close_reason::slow_peer, "the peer has fallen behind by more than `max_unsent_bytes`");
  if (now >= flush_deadline_ && is_in_hurry_ && !has_output()) abort(reason_);
  if (now >= handshake_deadline_)
    abort(close_reason::handshake_failed, "the TLS handshake or the PROXY header has timed out");
  if (now >= drain_deadline_) end(close_reason::drained);
  if (now >= settle_deadline_) on_actor_checked(false);
  if (const tick time = patience(); time != never && progress_.has_stalled_for(milliseconds{time}))
    abort(close_reason::slow_peer, "the peer has not read for `idle_timeout`");
  if (now < idle_deadline()) return;
  if (is_frame_postponed_) end(close_reason::idle, "a frame was postponed for `idle_timeout`");
  else end(close_reason::idle, "no frame has arrived for `idle_timeout`");
}

socket_state::action socket_state::next_input(tick now, std::string& payload) {
  if (drain_deadline_ != never && !std::exchange(told_draining_, true))
    return action::tell_draining;
  // The rest of a broken connection's input overtakes the actor's other messages. Their handlers
  // could only write to a dead socket, so they are left to the next incarnation.
  if (is_output_broken_ && !std::exchange(has_advanced_frame_, true) && is_frame_in_flight_)
    return action::advance_frame;
  if (is_frame_in_flight_ || is_searching_ || is_backed_up()) return action::none;
  switch (decoder_.next(rules_.frames, payload)) {
    case frame_decoder::outcome::complete:
      is_frame_in_flight_ = has_had_frame_ = true;
      return is_output_broken_ ? action::deliver_first : action::deliver;
    case frame_decoder::outcome::needs_search: is_searching_ = true; return action::search;
    case frame_decoder::outcome::too_large:
      end(close_reason::frame_too_large, "a frame is longer than `max_frame_bytes`");
      return action::none;
    case frame_decoder::outcome::incomplete: break;
  }
  if (has_input_ended_) return after_last_frame(now);
  return is_output_broken_ ? action::read : action::none;
}

socket_state::action socket_state::after_last_frame(tick now) {
  if (is_output_broken_) {
    end(close_reason::broken, std::string{details_});
    return action::none;
  }
  if (takes_half_closed_ && decoder_.buffered() == 0)
    return std::exchange(told_half_closed_, true) ? action::none : action::tell_half_closed;
  settle_deadline_ =
      std::min(settle_deadline_, now + (rules_.is_outgoing ? rules_.flush_ms : settle_ms));
  return std::exchange(is_check_due_, false) ? action::check_actor : action::none;
}

socket_state::action socket_state::next_output() {
  if (output_ == phase::flushing && !has_output()) {
    output_ = phase::lingering;
    if (!std::exchange(is_output_finished_, true)) return action::finish_output;
  }
  if (is_output_broken_ || (is_lingering() && has_input_ended_ && !is_output_pending_))
    output_ = phase::closed;
  if (output_ != phase::closed) return action::none;
  if (!std::exchange(is_transport_closed_, true)) return action::close_transport;
  return actor_ == actor_phase::ended ? action::retire : action::none;
}

tick socket_state::deadline() const noexcept {
  if (reason_ != close_reason::none) {
    if (is_lingering() && (!has_given_up_place_ || is_delivered_)) return 0;
    return std::min(has_given_up_place_ || !can_send() ? never : flush_deadline_,
                    next_progress_check());
  }
  if (settle_deadline_ != never) return 0;
  return std::min({handshake_deadline_, drain_deadline_, idle_deadline(), next_progress_check()});
}

/// Time in which the peer waits for the actor does not count, except for a postponed frame, which
/// has no other deadline.
tick socket_state::idle_deadline() const noexcept {
  const bool waits = actor_ == actor_phase::running && !is_searching_ && !has_much_output() &&
                     (!is_frame_in_flight_ || is_frame_postponed_) && settle_deadline_ == never;
  return waits && idle_ms_ > 0 ? idle_since_ + idle_ms_ : never;
}

tick socket_state::patience() const noexcept {
  if (output_ == phase::closed) return never;
  if (output_ == phase::open) {
    // After the end, the deadline of the actor's stop applies instead.
    const bool waits =
        has_output() && reason_ == close_reason::none && actor_ != actor_phase::unborn;
    return waits && idle_ms_ > 0 ? idle_ms_ : never;
  }
  const bool is_spare = (has_output() || !is_delivered_) && rules_.spare_bytes > 0 && !is_in_hurry_;
  return std::max(rules_.flush_ms, is_spare ? milliseconds{detail::spare_output_time}.count() : 0);
}

tick socket_state::next_progress_check() const noexcept {
  if (output_ == phase::closed || (!has_output() && !is_lingering())) return never;
  const tick time = patience();
  return std::min(as_tick(progress_.next_check()),
                  time == never ? never : as_tick(progress_.progress_at()) + time);
}

detail::pace socket_state::pace(tick now) const noexcept {
  if (has_output()) return progress_.current_pace();
  const tick pause = wants_input() ? now - std::max(last_input_, idle_since_) : 0;
  return detail::peer_progress::pace_of_input(milliseconds{pause});
}

bool socket_state::is_silent() const noexcept {
  return reason_ == close_reason::none && !has_had_frame_ &&
         (actor_ == actor_phase::unborn || idle_deadline() != never);
}

// ---- the transport ------------------------------------------------------------------------------

bool socket_state::wants_input() const noexcept {
  if (has_input_ended_ || output_ == phase::closed) return false;
  // After the end, input is discarded. A peer that is blocked in a write would not read.
  if (reason_ != close_reason::none || actor_ == actor_phase::unborn) return true;
  return actor_ == actor_phase::running && !is_frame_in_flight_ && !is_searching_ &&
         !is_backed_up();
}

void socket_state::on_read(std::size_t bytes, tick now) noexcept {
  if (bytes > 0) last_input_ = now;
  else if (is_output_broken_) has_input_ended_ = true;
}

void socket_state::on_input_ended(const std::string& failure) {
  has_input_ended_ = true;
  if (handshake_deadline_ == never) {
    if (!failure.empty()) on_write_failed(failure);
  } else if (failure.empty()) {  // as a load balancer's probe does
    end(close_reason::peer_closed, "the peer has closed the connection during the handshake");
  } else {
    end(close_reason::handshake_failed, failure);
  }
}

void socket_state::on_sent(std::size_t bytes, bool is_pending, tick now) {
  if (bytes > 0 && (has_input_ended_ || has_much_output())) idle_since_ = now;
  // The handshake's output waits without a write, and a flush's last part gets its own time.
  const bool had_output = has_output();
  unsent_.consume(bytes);
  largest_write_ = std::min(largest_write_, unsent_.size());
  is_output_pending_ = is_pending;
  if (had_output != has_output()) progress_.start(as_time(now));
}

void socket_state::on_acknowledged(std::uint64_t bytes, tick now) noexcept {
  progress_.on_checked(bytes, as_time(now));
}

void socket_state::on_write_failed(const std::string& failure) {
  is_output_broken_ = true;
  has_lost_output_ = has_lost_output_ || has_output();
  is_output_pending_ = false;
  unsent_.consume(unsent_.size());
  if (reason_ == close_reason::none && details_.empty()) details_ = failure;
}

void socket_state::on_tick(bool is_delivered, tick now) noexcept {
  is_check_due_ = true;
  is_delivered_ = is_delivered;
  if (is_lingering() && is_delivered && now >= last_input_ + quiet_ms) output_ = phase::closed;
}

// ---- the actor ----------------------------------------------------------------------------------

void socket_state::on_attached(bool takes_half_closed, tick now) noexcept {
  actor_ = actor_phase::running;
  takes_half_closed_ = takes_half_closed;
  idle_since_ = now;
}

void socket_state::on_detached(tick now) {
  actor_ = actor_phase::ended;
  close(close_reason::closed, now);
}

void socket_state::on_frame_handled(tick now) noexcept {
  is_frame_in_flight_ = false;
  idle_since_ = now;
}

void socket_state::on_frame_postponed(bool is_postponed, tick now) noexcept {
  is_frame_postponed_ = is_postponed;
  idle_since_ = now;
}

void socket_state::on_actor_checked(bool is_busy) {
  if (is_busy || has_output() || is_output_broken_) return;  // the peer may read at its own pace
  end(decoder_.buffered() > 0 ? close_reason::incomplete_frame : close_reason::peer_closed);
}

void socket_state::on_searched(byte_queue bytes, std::size_t length, tick now) noexcept {
  if (length > 0 && length <= bytes.size()) idle_since_ = now;
  decoder_.on_searched(std::move(bytes), length);
  is_searching_ = false;
}

void socket_state::set_idle_timeout(tick ms, tick now) noexcept {
  idle_ms_ = ms;
  idle_since_ = now;
}

void socket_state::write(std::string_view payload, tick now) {
  if (!has_output()) progress_.start(as_time(now));
  // The replies to the other frames will probably be about as long as those frames.
  if (unsent_.empty() && has_more_input())
    unsent_.back().reserve(std::min(decoder_.buffered() + 2 * payload.size(), std::size_t{2'048}));
  const std::size_t before = unsent_.size();
  rules_.frames.append_frame(unsent_.back(), payload);
  largest_write_ = std::max(largest_write_, unsent_.size() - before);
}

bool socket_state::may_gather() const noexcept {
  return (has_more_input() || is_frame_in_flight_) && reason_ == close_reason::none &&
         can_write() && unsent_.size() < std::min(max_gathered_bytes, rules_.max_unsent_bytes / 2);
}

socket_state::room socket_state::output_room() const noexcept {
  if (reason_ != close_reason::none || is_output_broken_) return room::closed;
  return has_output() ? room::awaited : room::available;
}

// ---- closing ------------------------------------------------------------------------------------

void socket_state::on_drain(bool is_draining, tick now) noexcept {
  drain_deadline_ = is_draining ? std::min(drain_deadline_, now + rules_.drain_ms) : never;
  told_draining_ = told_draining_ && is_draining;
}

void socket_state::end(close_reason why, std::string_view details) {
  if (reason_ != close_reason::none) return;
  reason_ = why;
  details_ = details;
}

void socket_state::close(close_reason why, tick now, std::string_view details) {
  end(why, details);
  if (output_ != phase::open) return;
  output_ = phase::flushing;
  flush_deadline_ = now + rules_.flush_ms;
  progress_.start(as_time(now));
}

void socket_state::hurry_flush(tick now) {
  is_in_hurry_ = true;
  close(close_reason::closed, now);
}

void socket_state::abort(close_reason why, std::string_view details) {
  end(why, details);
  has_lost_output_ = has_lost_output_ || has_output();
  unsent_.consume(unsent_.size());
  output_ = phase::closed;
}

}  // namespace coppice::tcp
