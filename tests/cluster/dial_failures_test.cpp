// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/dial_failures_private.hpp>

#include <doctest/doctest.h>

#include <chrono>

using namespace std::chrono_literals;

TEST_CASE("a failure to connect is logged at once, when its reason changes, and then rarely") {
  const std::chrono::steady_clock::time_point start;
  coppice::detail::dial_failures failures;
  CHECK(failures.add(false, "no such host", start));
  CHECK_FALSE(failures.add(false, "timed out", start + 1s));
  CHECK(failures.add(false, "timed out", start + 5s));
  CHECK_FALSE(failures.add(false, "timed out", start + 4min));
  CHECK(failures.add(false, "timed out", start + 6min));
}

TEST_CASE("a peer that refuses connections gets time to start before that is logged") {
  const std::chrono::steady_clock::time_point start;
  coppice::detail::dial_failures failures;
  CHECK_FALSE(failures.add(true, "nothing is listening", start + 1h));
  CHECK(failures.add(true, "nothing is listening", start + 1h + 5s));
}
