// SPDX-License-Identifier: BSD-3-Clause
// The actors on one thread, in virtual time.
#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "devices.hpp"

#include <coppice/actors/testing/executor.hpp>

#include <doctest/doctest.h>

using namespace std::chrono_literals;

namespace {

using values = std::map<std::string, double>;

/// A hall whose device "door" has a fresh value, and whose device "window" has fallen silent.
struct hall {
  hall() {
    report("window", 12);
    run.advance(1min);
    report("door", 18);
  }
  void report(const std::string& device, double celsius) {
    REQUIRE(run.ask(manager, devices::report{"hall", device, celsius}));
  }
  coppice::result<devices::readings> query(std::chrono::milliseconds deadline = 5s) {
    return run.ask(manager, devices::query{"hall"}, deadline);
  }

  coppice::testing::executor run;
  devices::manager::address manager = run.system().spawn<devices::manager>({.id = "manager"});
};

}  // namespace

TEST_CASE_FIXTURE(hall, "a query survives a silent device, also with a short deadline") {
  for (const auto deadline : {5'000ms, 100ms}) {
    const devices::readings found = query(deadline).value();
    CHECK(found.celsius == values{{"door", 18}});
    CHECK(found.missing.at("window") == "timeout");
  }
}

TEST_CASE_FIXTURE(hall, "a report completes a query that waits for it") {
  auto asked = run.begin_ask(manager, devices::query{"hall"});
  run.advance(500ms);
  report("window", 13);
  CHECK(asked.take().value().celsius == values{{"door", 18}, {"window", 13}});
}

TEST_CASE_FIXTURE(hall, "a device that stays silent disappears") {
  run.advance(1h);
  report("door", 19);
  CHECK(query().value().missing.empty());
}

TEST_CASE_FIXTURE(hall, "a group's devices end with it") {
  REQUIRE(run.ask(manager, devices::remove_group{"hall"}));
  CHECK_FALSE(query());
  report("roof", 5);
  CHECK(query().value().celsius == values{{"roof", 5}});
}

TEST_CASE_FIXTURE(hall, "an invalid name is refused, and harms no other device") {
  CHECK_FALSE(run.ask(manager, devices::report{"hall", "a/b", 1}));
  CHECK(query().value().celsius.size() == 1);
}
