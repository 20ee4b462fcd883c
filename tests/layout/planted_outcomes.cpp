// SPDX-License-Identifier: BSD-3-Clause
// One test case for each outcome; planted_outcomes.sh checks the exit codes.
#include <doctest/doctest.h>

#include <thread>

#include "skip.hpp"

TEST_CASE("passes") { CHECK(true); }
TEST_CASE("fails") { CHECK(false); }
TEST_CASE("skips") { skip_test("planted"); }
TEST_CASE("starts a thread") {
  bool ran = false;
  std::thread{[&ran] { ran = true; }}.join();
  CHECK(ran);
}
