// SPDX-License-Identifier: BSD-3-Clause
// A WebSocket's closing and timeouts, without a socket. routes/frames_test.cpp has real ones.
#include <coppice/runtime/http/websocket_state_private.hpp>

#include "websocket_model.hpp"

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <random>

using namespace std::chrono_literals;
using coppice::http::websocket_state;
using tools::websocket_model;

namespace {

using action = websocket_state::action;
using phase = websocket_state::phase;

constexpr auto tick = websocket_model::tick;
constexpr auto write_timeout = websocket_model::write_timeout;
constexpr auto ping_interval = websocket_model::ping_interval;
constexpr auto grace_period = websocket_state::grace_period;
constexpr std::uint64_t buffer_bytes = websocket_model::send_buffer_bytes;
constexpr websocket_state::time_point start{1h};
constexpr unsigned seeds = 1'000;

/// A socket that has completed its handshake, and is reading.
websocket_state opened() {
  websocket_state state{{.write = write_timeout, .ping_interval = ping_interval}, start};
  REQUIRE(state.on_written(true, start) == action::read);
  return state;
}

/// One random event of the client or the router, which may also be none.
void exchange_messages(websocket_model& socket, std::mt19937& random) {
  const std::uint64_t bytes = 1 + random() % (random() % 4 == 0 ? 3 * buffer_bytes : 50);
  switch (random() % 12) {
    case 0:
    case 1: return socket.send_message();
    case 2: return socket.answer(bytes);
    case 3: return socket.publish(bytes);
    case 4: return socket.send_bytes();
    default: return;
  }
}

/// One random reason to close, which the socket may ignore because it is not reading.
void request_close(websocket_model& socket, std::mt19937& random) {
  switch (random() % 4) {
    case 0: return socket.stop();
    case 1: return socket.end_topic();
    case 2: return socket.send_message(true);
    default: return socket.send_invalid_frame();
  }
}

}  // namespace

TEST_CASE("a socket whose topic ends answers the message in flight before it closes") {
  websocket_model socket;
  socket.send_message();
  socket.end_topic();
  socket.run(1min);
  CHECK(socket.current() == phase::open);
  socket.answer(10);
  socket.run(tick, 10);
  CHECK(socket.has_all_answers());
  CHECK(socket.current() == phase::closing);
}

TEST_CASE("a socket does not wait for the answer of a router that has released it") {
  websocket_model socket;
  socket.send_message();
  socket.release();
  CHECK(socket.current() == phase::closing);
}

TEST_CASE("a socket that its client breaks stays connected until its last answer has arrived") {
  websocket_model socket;
  socket.send_message();
  socket.answer(buffer_bytes / 2);
  socket.run(tick);
  SUBCASE("by an invalid frame") { socket.send_invalid_frame(); }
  SUBCASE("by a binary message") { socket.send_message(true); }
  socket.run(write_timeout - tick);
  CHECK(socket.ending() == action::wait);
  socket.run(tick, buffer_bytes);
  socket.answer_control_frames();
  CHECK(socket.has_all_answers());
  CHECK(socket.current() == phase::draining);
  socket.run(grace_period + tick);
  CHECK(socket.ending() == action::end);
}

TEST_CASE("a draining socket ends as soon as its client has left") {
  websocket_model socket;
  socket.publish(10);
  socket.send_invalid_frame();
  socket.disconnect();
  socket.run(tick);
  CHECK(socket.ending() == action::end);
}

TEST_CASE("a client that ignores the close frame keeps its socket only while it sends") {
  websocket_model socket;
  socket.end_topic();
  for (int i = 0; i < 3; ++i) {
    socket.send_bytes();
    socket.run(grace_period, buffer_bytes);
  }
  CHECK(socket.current() == phase::closing);
  socket.run(tick);
  CHECK(socket.ending() == action::time_out);
}

TEST_CASE("a client's input delays a stop only while output is unacknowledged") {
  websocket_model socket;
  socket.publish(10);
  socket.stop();
  const auto keep_sending = [&](std::uint64_t bytes_per_tick) {
    for (auto time = 0ms; time < 2 * grace_period; time += tick) {
      socket.send_bytes();
      socket.run(tick, bytes_per_tick);
    }
  };
  keep_sending(0);
  CHECK(socket.current() == phase::closing);
  keep_sending(buffer_bytes);
  CHECK(socket.ending() == action::time_out);
}

TEST_CASE("a stopping socket serves a reading client although its send buffer stays full") {
  websocket_model socket;
  socket.send_message();
  socket.answer(10 * buffer_bytes);
  socket.stop();
  socket.run(10s, buffer_bytes / 10);
  CHECK(socket.has_all_answers());
}

TEST_CASE("a ping's deadline begins when the client has received the ping") {
  websocket_model socket;
  std::uint64_t bytes = buffer_bytes / 2;
  SUBCASE("the ping waits in the send buffer") {}
  SUBCASE("the ping waits for room in the send buffer") { bytes = 2 * buffer_bytes; }
  socket.publish(bytes);
  socket.run(10s, bytes / 100);
  CHECK(socket.pings() == 1);
  CHECK(socket.ending() == action::wait);
  socket.publish(10 * buffer_bytes);  // receiving later output does not replace the pong
  socket.run(write_timeout + 2 * tick, 10);
  CHECK(socket.ending() == action::time_out);
}

TEST_CASE("a write times out only when the client has acknowledged nothing for the whole timeout") {
  websocket_model socket;
  socket.send_message();
  socket.answer(10 * buffer_bytes);
  socket.run(3 * write_timeout, 1);
  socket.run(write_timeout - tick);
  CHECK(socket.ending() == action::wait);
  socket.run(tick);
  CHECK(socket.ending() == action::time_out);
}

TEST_CASE("a stop ends a socket's events, and gives a stalled client the whole grace period") {
  websocket_model socket;
  socket.send_message();
  socket.answer(10 * buffer_bytes);
  socket.run(3 * grace_period);
  socket.stop();
  CHECK(socket.has_stream_ended());
  socket.run(grace_period);
  CHECK(socket.ending() == action::wait);
  socket.run(tick);
  CHECK(socket.ending() == action::time_out);
}

TEST_CASE("a silent client is pinged and then disconnected, but not while its actor works") {
  websocket_model socket;
  socket.send_message();
  socket.run(1min);
  socket.answer(10);
  socket.run(ping_interval - tick, buffer_bytes);
  CHECK(socket.pings() == 0);
  socket.run(ping_interval, buffer_bytes);
  CHECK(socket.pings() == 1);
  socket.answer_control_frames();
  socket.run(2 * ping_interval - tick, buffer_bytes);
  CHECK(socket.pings() == 2);
  CHECK(socket.ending() == action::wait);
  socket.run(3 * tick);
  CHECK(socket.ending() == action::time_out);
}

TEST_CASE("a client that still reads from a proxy has the write timeout for its pong") {
  websocket_model socket;
  socket.publish(100);
  socket.run(ping_interval + write_timeout - 2 * tick, buffer_bytes);  // the proxy acknowledges all
  CHECK(socket.ending() == action::wait);
  socket.run(5 * tick);
  CHECK(socket.ending() == action::time_out);
}

TEST_CASE("after a failed write, a socket lets its pending read complete before it drains") {
  websocket_state state = opened();
  REQUIRE(state.on_output({.has_line = true}, start) == action::write);
  CHECK(state.on_write_failed(start) == action::wait);
  CHECK_FALSE(state.can_write());
  CHECK(state.on_read_failed(start) == action::drain);
  CHECK(state.on_drained() == action::end);
}

TEST_CASE("a socket whose answer cannot be written drains at once") {
  websocket_state state = opened();
  REQUIRE(state.on_message(false) == action::deliver);
  REQUIRE(state.on_output({.has_line = true}, start) == action::write);
  CHECK(state.on_write_failed(start) == action::drain);
}

TEST_CASE("a stopping socket delivers no further message") {
  websocket_state state = opened();
  REQUIRE(state.on_stop(start) == action::end_events);
  CHECK(state.on_message(false) == action::wait);
}

TEST_CASE("an idle socket needs no system call for a tick") {
  const websocket_state state = opened();
  CHECK_FALSE(state.needs_acknowledged_bytes());
  CHECK_FALSE(state.needs_unacknowledged_bytes());
  CHECK_FALSE(state.needs_client_left());
}

TEST_CASE("a closing socket ends once its client falls silent, in any order of events") {
  unsigned short_limits = 0, long_limits = 0;
  for (unsigned seed = 0; seed < seeds; ++seed) {
    CAPTURE(seed);
    std::mt19937 random{seed};
    websocket_model socket;
    for (auto steps = random() % 100; steps > 0; --steps) {
      exchange_messages(socket, random);
      if (random() % 50 == 0) request_close(socket, random);
      if (random() % 4 == 0) socket.answer_control_frames();
      socket.run(tick, random() % 2 == 0 ? 0 : random() % buffer_bytes);
    }
    const bool is_stopping = random() % 2 == 0;
    if (is_stopping) socket.stop();
    else socket.end_topic();
    socket.answer(10);
    socket.run(tick, random() % (2 * buffer_bytes));
    if (socket.current() == phase::ended) continue;

    const bool is_finished = socket.current() >= phase::closing && socket.has_received_everything();
    const bool is_short = is_stopping || is_finished;
    ++(is_short ? short_limits : long_limits);
    socket.run((is_short ? grace_period : write_timeout) + tick);
    REQUIRE(socket.current() == phase::ended);
  }
  CHECK(short_limits > seeds / 10);
  CHECK(long_limits > seeds / 10);
}

TEST_CASE("a client that keeps reading gets every answer, in any order of events") {
  unsigned closes_before_answer = 0;
  for (unsigned seed = 0; seed < seeds; ++seed) {
    CAPTURE(seed);
    std::mt19937 random{seed};
    websocket_model socket;
    // The slowest client receives a few bytes just within each grace period.
    const auto ticks_per_read = 1 + random() % (grace_period / tick - 1);
    const auto bytes_per_read = 20 + random() % (random() % 2 == 0 ? 50 : buffer_bytes);
    const auto first_close = random() % 100;
    for (unsigned step = 0; step < 100'000 && socket.current() != phase::ended; ++step) {
      if (step < 200) exchange_messages(socket, random);
      else socket.answer(10);
      if (step == first_close && !socket.has_all_answers()) ++closes_before_answer;
      if (step == first_close || (step > first_close && random() % 50 == 0))
        request_close(socket, random);
      socket.run(tick, step % ticks_per_read == 0 ? bytes_per_read : 0);
      socket.answer_control_frames();
    }
    REQUIRE(socket.current() == phase::ended);
    REQUIRE(socket.has_all_answers());
  }
  CHECK(closes_before_answer > seeds / 2);
}
