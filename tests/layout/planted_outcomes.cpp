// SPDX-License-Identifier: BSD-3-Clause
// One test case for each outcome; planted_outcomes.sh checks the exit codes.
#include <doctest/doctest.h>

#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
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
TEST_CASE("opens a socket") { CHECK(::close(::socket(AF_INET, SOCK_STREAM, 0)) == 0); }
TEST_CASE("sleeps") { CHECK_NOTHROW(std::this_thread::sleep_for(std::chrono::microseconds{1})); }
TEST_CASE("has limited processor time") {
  rlimit limit{};
  REQUIRE(::getrlimit(RLIMIT_CPU, &limit) == 0);
  CHECK(limit.rlim_cur != RLIM_INFINITY);
}
