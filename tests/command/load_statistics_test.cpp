// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_report.hpp>
#include <coppice/runtime/command/load/load_statistics.hpp>

#include <doctest/doctest.h>

using namespace std::chrono_literals;
using namespace coppice::command::load;

TEST_CASE("a percentile is never too low and less than 1% too high") {
  for (std::int64_t value = 0; value < 200'000'000'000; value += 1 + value / 37) {
    latency_histogram h;
    h.record(std::chrono::microseconds{value});
    h.record(100h);
    REQUIRE(h.percentile(500).count() >= value);
    REQUIRE(h.percentile(500).count() <= value + value / 100);
  }
}

TEST_CASE("percentiles use the nearest rank, and the maximum is exact") {
  latency_histogram h;
  CHECK(h.percentile(500) == 0us);
  for (int i = 0; i < 99; ++i) h.record(10us);
  h.record(1'234'567us);
  CHECK(h.percentile(990) == 10us);
  CHECK(h.percentile(999) == 1'234'567us);
  CHECK(h.maximum() == 1'234'567us);
}

TEST_CASE("any status is a response, and only 2xx is accepted") {
  statistics s;
  s.record(outcome::timeout, 1s);
  CHECK(!s.has_response());
  s.record(status_outcome(503), 1ms);
  CHECK(s.has_response());
  CHECK(is_accepted(status_outcome(200)));
  CHECK(is_accepted(status_outcome(299)));
  CHECK(!is_accepted(status_outcome(300)));
  CHECK(!is_accepted(outcome::timeout));
}

TEST_CASE("the load report has a row for each outcome, and no latency for cancelled requests") {
  statistics s;
  s.record(status_outcome(202), 50us);
  CHECK(format_second({.second = 3, .in_flight = 2, .waiting = 1}, s, false) ==
        "3s  in flight 2  waiting 1  p50 0.050 ms  p99 0.050 ms  202: 1\n");
  s.record(outcome::timeout, 2s);
  s.record_cancelled(8);
  CHECK(format_summary(s, 2'500ms, false) == R"(
ended after 2.500 s; latencies in ms
OUTCOME    COUNT  P50       P90       P99       P99.9     MAX
202        1      0.050     0.050     0.050     0.050     0.050
timeout    1      2000.000  2000.000  2000.000  2000.000  2000.000
cancelled  8      -         -         -         -         -
all        10     0.050     2000.000  2000.000  2000.000  2000.000
)");
}

TEST_CASE("a second in which no request ended has no percentiles") {
  CHECK(format_second({.second = 1, .in_flight = 4}, {}, false) == "1s  in flight 4  waiting 0\n");
  CHECK(format_second({.second = 1, .in_flight = 4}, {}, true) ==
        R"({"type":"second","second":1,"in_flight":4,"waiting":0,"count":0,"outcomes":{}})"
        "\n");
}
