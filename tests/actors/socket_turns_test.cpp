// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/socket_turns_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <optional>

using namespace std::chrono_literals;
using coppice::detail::socket_supervision;
using coppice::detail::socket_turns;

namespace {

constexpr socket_turns::time_point start{1h};

}  // namespace

TEST_CASE("actors get as much time as the sockets have had") {
  socket_turns turns;
  CHECK(turns.may_serve(start));
  turns.on_served(start, start + 300us);
  CHECK_FALSE(turns.may_serve(start + 599us));
  CHECK(turns.may_serve(start + 600us));
}

TEST_CASE("a worker that sockets have woken works alone for 0.2 ms") {
  socket_turns turns;
  CHECK_FALSE(turns.on_woken(0, start));
  CHECK_FALSE(turns.works_alone(start));
  CHECK_FALSE(turns.on_woken(3, start));
  CHECK(turns.works_alone(start + 199us));
  CHECK_FALSE(turns.works_alone(start + 200us));
  CHECK_FALSE(turns.may_work_alone());
}

TEST_CASE("after long handlers another worker polls at once, until they are short again") {
  socket_turns turns;
  for (int i = 0; i < socket_turns::max_long_bursts; ++i) {
    CHECK_FALSE(turns.on_woken(1, start + i * 1ms));
    turns.on_idle(start + i * 1ms + 500us);
  }
  CHECK(turns.on_woken(1, start + 1s));
  CHECK_FALSE(turns.works_alone(start + 1s));
  turns.on_polled(63);  // a long burst of short requests
  turns.on_idle(start + 1s + 2ms);
  CHECK_FALSE(turns.on_woken(1, start + 2s));
}

TEST_CASE(
    "unwatched sockets first get a busy worker, then the idle ones, then the standby thread") {
  socket_supervision clock;
  const socket_supervision::sample unwatched{.unwatched_since = start};
  CHECK_FALSE(clock.on_tick(unwatched, start + 100us).request_poll);
  CHECK(clock.on_tick(unwatched, start + 1ms).request_poll);
  CHECK_FALSE(clock.on_tick(unwatched, start + 1ms).wake_workers);
  CHECK(clock.on_tick(unwatched, start + 2ms).wake_workers);
  CHECK_FALSE(clock.on_tick(unwatched, start + 4ms).call_standby);
  CHECK(clock.on_tick(unwatched, start + 5ms).call_standby);
  CHECK_FALSE(clock.on_tick({}, start + 1h).request_poll);
}

TEST_CASE("tasks are neglected only while none of them begins") {
  socket_supervision clock;
  const auto after = [&clock](std::chrono::milliseconds time, std::uint64_t begun) {
    return clock.on_tick({.unwatched_since = {}, .has_tasks = true, .tasks_begun = begun},
                         start + time);
  };
  CHECK_FALSE(after(0ms, 0).wake_workers);
  CHECK_FALSE(after(10ms, 1).wake_workers);
  CHECK(after(12ms, 1).wake_workers);
  CHECK(after(15ms, 1).call_standby);
  clock.on_tick({.unwatched_since = {}, .tasks_begun = 1}, start + 16ms);
  CHECK_FALSE(after(1h, 1).wake_workers);
}
