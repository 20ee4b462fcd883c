// SPDX-License-Identifier: BSD-3-Clause
// The waits of tests/support/eventually.hpp, on which the tests in real time depend.
#include <doctest/doctest.h>

#include <chrono>
#include <iostream>
#include <optional>
#include <sstream>
#include <string>
#include <thread>

#include "eventually.hpp"

using namespace std::chrono_literals;

namespace {

constexpr tools::wait_options one_poll{.limit = 0ms};

/// Collects what is written to `std::cerr` while it exists.
class captured_errors {
 public:
  captured_errors() : original_(std::cerr.rdbuf(text_.rdbuf())) {}
  ~captured_errors() { std::cerr.rdbuf(original_); }

  std::string text() const { return text_.str(); }
  /// What follows the location and the duration in a report.
  std::string details() const { return text().substr(text().rfind(" ms") + 3); }

 private:
  std::ostringstream text_;
  std::streambuf* original_;
};

}  // namespace

TEST_CASE("a wait polls until its first success, and prints nothing") {
  const captured_errors errors;
  int polls = 0;
  CHECK(tools::eventually([&] { return ++polls == 3; }));
  CHECK(tools::eventually_equals([&] { return ++polls; }, 6, {.interval = 0ms}));
  CHECK(tools::eventually_satisfies([&] { return ++polls; }, [](int n) { return n > 8; }));
  CHECK(tools::eventually_contains([&] { return "poll " + std::to_string(++polls); }, "12"));
  CHECK(polls == 12);
  CHECK(errors.text().empty());
}

TEST_CASE("a wait that times out prints its caller and how long it has waited") {
  const captured_errors errors;
  const std::string start = __FILE__ ":" + std::to_string(__LINE__ + 1) + ": timed out after ";
  CHECK_FALSE(tools::eventually([] { return false; }, {.limit = 5ms}));
  REQUIRE(errors.text().substr(0, start.size()) == start);
  CHECK(std::stoi(errors.text().substr(start.size())) >= 5);
}

TEST_CASE("a wait with a probe prints the last value when it times out") {
  const captured_errors errors;
  SUBCASE("a count") {
    int polls = 0;
    CHECK_FALSE(tools::eventually_equals([&] { return ++polls; }, -1, {.limit = 5ms}));
    CHECK(errors.details() == "; expected: -1; last value: " + std::to_string(polls) + "\n");
  }
  SUBCASE("an optional") {
    CHECK_FALSE(tools::eventually_equals([] { return std::optional<int>{}; }, 7, one_poll));
    CHECK(errors.details() == "; expected: 7; last value: nullopt\n");
  }
  SUBCASE("a text") {
    CHECK_FALSE(tools::eventually_contains([] { return "starting"; }, "ready", one_poll));
    CHECK(errors.details() == "; expected a text with: \"ready\"; last value: \"starting\"\n");
  }
  SUBCASE("a value that a predicate rejects") {
    const auto is_even = [](int n) { return n % 2 == 0; };
    CHECK_FALSE(tools::eventually_satisfies([] { return 3; }, is_even, one_poll));
    CHECK(errors.details() == "; last value: 3\n");
  }
  CHECK(errors.text().starts_with(__FILE__ ":"));
}

TEST_CASE("a poll that outlasts the limit is followed by one more") {
  int polls = 0;
  std::chrono::milliseconds limit = 1ms;
  const auto is_second_poll = [&] {
    std::this_thread::sleep_for(limit);
    return ++polls == 2;
  };
  // On a busy machine, a short limit can pass before the first poll.
  for (; !tools::holds_within(is_second_poll, {.limit = limit}); polls = 0) {
    limit *= 4;
    REQUIRE(limit < 20s);
  }
}

TEST_CASE("an expected timeout prints nothing") {
  const captured_errors errors;
  CHECK_FALSE(tools::holds_within([] { return false; }, one_poll));
  CHECK(errors.text().empty());
}
