// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/websocket_state_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

namespace tools {

/// Executes the actions of a `websocket_state` on a model of the stream and of the kernel's send
/// buffer, in virtual time. The test plays the client, the router and the listener.
class websocket_model {
 public:
  using websocket_state = coppice::http::websocket_state;
  using action = websocket_state::action;
  using phase = websocket_state::phase;
  using duration = std::chrono::milliseconds;

  static constexpr duration tick{100}, write_timeout{5'000}, ping_interval{2'000};
  static constexpr std::uint64_t send_buffer_bytes = 1'000, control_frame_bytes = 2;

  /// Begins after the opening handshake.
  websocket_model() { execute(state_.on_written(true, now_)); }

  // The client.
  void send_message(bool is_binary = false) {
    if (std::exchange(is_reading_, false)) execute(state_.on_message(is_binary));
  }
  void send_invalid_frame() {
    if (std::exchange(is_reading_, false)) execute(state_.on_read_failed(now_));
  }
  /// A pong, or a part of a message.
  void send_bytes() {
    if (is_reading_ || current() >= phase::closing) state_.on_heard(now_);
  }
  /// Answers the ping and the close frame, if the client has received them.
  void answer_control_frames() {
    if (take_if_reached(unanswered_ping_, acknowledged_)) {
      state_.on_pong();
      send_bytes();
    }
    if (take_if_reached(unanswered_close_, acknowledged_)) execute(state_.on_close_completed(now_));
  }
  void receive(std::uint64_t bytes) { acknowledged_ = std::min(acknowledged_ + bytes, written()); }
  void disconnect() { has_client_left_ = true; }

  // The router and the listener.
  void answer(std::uint64_t bytes) {
    if (std::exchange(is_actor_busy_, false)) push({bytes, true});
  }
  void publish(std::uint64_t bytes) {
    if (!has_stream_ended_) push({bytes, false});
  }
  void end_topic() {
    has_stream_ended_ = true;
    flush();
  }
  void release() {
    is_released_ = true;
    is_actor_busy_ = false;
    end_topic();
  }
  void stop() { execute(state_.on_stop(now_)); }

  /// Lets `time` pass. The client receives `bytes_per_tick` before each tick.
  void run(duration time, std::uint64_t bytes_per_tick = 0) {
    for (; time >= tick && !ending_; time -= tick) {
      receive(bytes_per_tick);
      complete_writes();
      now_ += tick;
      if (now_ >= state_.next_tick()) execute(state_.on_tick(inspect(), now_));
    }
  }

  phase current() const { return state_.current(); }
  /// `end`, `time_out`, or `wait` while the connection exists.
  action ending() const { return ending_.value_or(action::wait); }
  bool has_stream_ended() const { return has_stream_ended_; }
  bool has_received_everything() const { return acknowledged_ == queued_; }
  /// Whether the client has received the answer to each message that was delivered.
  bool has_all_answers() const { return unwritten_answers_ == 0 && acknowledged_ >= answer_end_; }
  int pings() const { return pings_; }

 private:
  struct line {
    std::uint64_t bytes;
    bool is_answer;
  };
  /// Where a frame ends in the connection's output.
  using position = std::optional<std::uint64_t>;

  static bool take_if_reached(position& frame, std::uint64_t reached) {
    if (!frame || *frame > reached) return false;
    frame.reset();
    return true;
  }
  std::uint64_t written() const { return std::min(queued_, acknowledged_ + send_buffer_bytes); }
  std::uint64_t enqueue(std::uint64_t bytes) { return queued_ += bytes; }

  websocket_state::transport inspect() const {
    websocket_state::transport seen;
    if (state_.needs_acknowledged_bytes()) seen.acknowledged_bytes = acknowledged_;
    if (state_.needs_unacknowledged_bytes()) seen.unacknowledged_bytes = written() - acknowledged_;
    if (state_.needs_client_left()) seen.has_client_left = has_client_left_;
    return seen;
  }
  void complete_writes() {
    if (take_if_reached(pending_ping_, written())) state_.on_ping_written(written());
    while (take_if_reached(pending_write_, written()))
      execute(state_.on_written(is_writing_answer_, now_));
  }
  void push(line next) {
    lines_.push_back(next);
    flush();
  }
  void flush() {
    execute(state_.on_output({.has_line = !lines_.empty(),
                              .is_at_end = lines_.empty() && has_stream_ended_,
                              .is_released = is_released_},
                             now_));
  }
  void write() {
    REQUIRE_FALSE(pending_write_.has_value());
    REQUIRE_FALSE(lines_.empty());
    pending_write_ = enqueue(lines_.front().bytes);
    is_writing_answer_ = lines_.front().is_answer;
    lines_.pop_front();
    if (!is_writing_answer_) return;
    --unwritten_answers_;
    answer_end_ = queued_;
  }
  void execute(action what) {
    switch (what) {
      case action::wait:
      case action::drain: return;
      case action::flush:
      case action::reject: return flush();
      case action::read:
        REQUIRE_FALSE(is_reading_);
        is_reading_ = true;
        return flush();
      case action::deliver:
        is_actor_busy_ = true;
        ++unwritten_answers_;
        return;
      case action::end_events: return end_topic();
      case action::write: return write();
      case action::ping:
        REQUIRE_FALSE(pending_ping_.has_value());
        pending_ping_ = unanswered_ping_ = enqueue(control_frame_bytes);
        ++pings_;
        return;
      case action::close:
        REQUIRE_FALSE(pending_write_.has_value());
        unanswered_close_ = enqueue(control_frame_bytes);
        return;
      case action::end:
      case action::time_out:
        REQUIRE_FALSE(ending_.has_value());
        ending_ = what;
        return;
    }
  }

  websocket_state::time_point now_{std::chrono::hours{1}};
  websocket_state state_{{.write = write_timeout, .ping_interval = ping_interval}, now_};
  std::deque<line> lines_;
  std::uint64_t queued_ = 0, acknowledged_ = 0, answer_end_ = 0;
  position pending_write_, pending_ping_, unanswered_ping_, unanswered_close_;
  std::optional<action> ending_;
  int unwritten_answers_ = 0, pings_ = 0;
  bool is_reading_ = false, is_writing_answer_ = false, is_actor_busy_ = false;
  bool has_stream_ended_ = false, is_released_ = false, has_client_left_ = false;
};

}  // namespace tools
