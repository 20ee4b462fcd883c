// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_schedule.hpp>

#include <doctest/doctest.h>

using namespace std::chrono_literals;
using coppice::command::load::schedule;

TEST_CASE("a load schedule has rate times duration requests, rounded up") {
  CHECK(schedule{{.rate = 500, .duration = 60s}}.total() == 30'000);
  CHECK(schedule{{.rate = 3, .duration = 500ms}}.total() == 2);
  CHECK(schedule{{.rate = 1, .duration = 1ms}}.total() == 1);
}

TEST_CASE("due times neither drift nor overflow in the longest run") {
  const schedule thirds{{.rate = 3, .duration = 24h}};
  CHECK(thirds.due(1) == 0s);
  CHECK(thirds.due(3 * 3'600 + 1) == 1h);
  CHECK(thirds.waiting(thirds.due(2) - 1ns) == 1);
  CHECK(thirds.waiting(thirds.due(2)) == 2);
  const schedule fastest{{.rate = 100'000, .duration = 24h}};
  CHECK(fastest.due(fastest.total()) == 24h - 10us);
  CHECK(fastest.waiting(48h) == fastest.total());
}

TEST_CASE("a request is not started before it is due") {
  schedule s{{.rate = 10, .duration = 1s, .timeout = 1s}};
  CHECK(s.next(0ms, true).value().number == 1);
  CHECK(!s.next(99ms, true));
  CHECK(s.next_time(true).value() == 100ms);
  CHECK(s.next(100ms, true).value().number == 2);
}

TEST_CASE("requests wait for a connection in order, and expire after the timeout") {
  schedule s{{.rate = 10, .duration = 1s, .timeout = 500ms}};
  CHECK(!s.next(499ms, false));
  CHECK(s.waiting(499ms) == 5);
  CHECK(s.next_time(false).value() == 500ms);
  CHECK(s.next(500ms, false).value().expired);
  CHECK(s.next(650ms, true).value().expired);
  const auto third = s.next(650ms, true).value();
  CHECK(third.number == 3);
  CHECK(!third.expired);
  CHECK(s.due(3) == 200ms);
}

TEST_CASE("cancelling a schedule counts each remaining request once") {
  schedule s{{.rate = 10, .duration = 1s, .timeout = 1s}};
  REQUIRE(s.next(0ms, true));
  CHECK(s.cancel() == 9);
  CHECK(s.cancel() == 0);
  CHECK(s.finished());
  CHECK(!s.next(1h, true));
  CHECK(s.waiting(0ms) == 0);
}
