// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/guard/guard_rules_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <random>
#include <string>
#include <vector>

using namespace coppice;
using namespace coppice::detail;
using namespace std::chrono_literals;

namespace {

using entry = guard_rules::entry;

std::string verdict(errc code, bool begun, bool idempotent) {
  const outcome_verdict v = judge_outcome(code, begun, idempotent);
  return std::string{v.healthy ? "well" : "ill"} + (v.again ? ", again" : "");
}

/// Lets tries in and fails them until the breaker is open.
void fail_until_shut(guard_rules& rules, tick now) {
  while (!rules.is_breaker_open()) {
    REQUIRE(rules.enter(now) == entry::allowed);
    rules.ended(now, false, false, 0);
  }
}

}  // namespace

TEST_CASE(
    "what was not executed is asked again, and what may have been only if that does no harm") {
  for (const errc code : {errc::overloaded, errc::restarting, errc::stopped, errc::unreachable,
                          errc::moved, errc::limit, errc::expired}) {
    CAPTURE(name(code));
    CHECK(verdict(code, false, false) == "ill, again");
    CHECK(verdict(code, true, false) == "well");  // the handler passes on what it was told
    CHECK(verdict(code, true, true) == "well, again");
  }
  for (const errc code : {errc::crashed, errc::timeout, errc::disconnected, errc::unanswered}) {
    CAPTURE(name(code));
    CHECK(verdict(code, true, false) == "ill");
    CHECK(verdict(code, true, true) == "ill, again");
  }
  CHECK(verdict(errc::later, true, false) == "well, again");
  for (const errc code : {errc::failed, errc::denied, errc::cycle, errc::unknown_event}) {
    CAPTURE(name(code));
    CHECK(verdict(code, true, true) == "well");
  }
  CHECK(verdict(errc::gone, false, true) == "ill");
  CHECK(verdict(errc::parked, false, true) == "ill");
}

TEST_CASE("no more tries are under way than may be") {
  guard_rules rules{{.id = "g", .max_in_flight = 2}};
  CHECK(rules.enter(0) == entry::allowed);
  CHECK(rules.enter(0) == entry::allowed);
  CHECK(rules.enter(0) == entry::wait);
  CHECK(rules.next_entry() == 0);
  rules.ended(5, true, false, 0);
  CHECK(rules.enter(5) == entry::allowed);
  CHECK(rules.enter(5) == entry::wait);
}

TEST_CASE("no more tries begin within any second than may") {
  std::mt19937_64 random{7};
  guard_rules rules{{.id = "g", .per_second = 20}};
  std::vector<tick> begun;
  for (tick now = 0; now < 20'000; now += static_cast<tick>(random() % 30)) {
    if (rules.enter(now) == entry::allowed) {
      begun.push_back(now);
      rules.ended(now, true, false, 0);
    } else {
      REQUIRE(rules.next_entry() > now);
      REQUIRE(rules.next_entry() <= now + 1'000);
    }
  }
  for (std::size_t i = 20; i < begun.size(); ++i) REQUIRE(begun[i] - begun[i - 20] >= 1'000);
  CHECK(begun.size() > 380);  // and hardly fewer
}

TEST_CASE("the breaker opens when one more has failed in a row than may, and a probe closes it") {
  guard_rules rules{
      {.id = "g", .breaker = {.initial_delay = 1s, .max_delay = 4s, .max_attempts = 3}}};
  for (int i = 0; i < 3; ++i) {
    CHECK(rules.enter(0) == entry::allowed);
    rules.ended(0, false, false, 0);
  }
  CHECK_FALSE(rules.is_breaker_open());
  CHECK(rules.enter(0) == entry::allowed);
  CHECK(rules.enter(0) == entry::allowed);
  rules.ended(0, false, false, 0);
  CHECK(rules.is_breaker_open());
  CHECK(rules.enter(0) == entry::breaker_open);
  const tick first = rules.next_probe();
  CHECK(first >= 500);
  CHECK(first <= 1'000);
  rules.ended(first - 1, false, false, 0);  // one that was under way when it opened
  CHECK(rules.next_probe() == first);
  CHECK(rules.enter(first) == entry::probe);
  CHECK(rules.enter(first) == entry::breaker_open);
  rules.ended(first, false, true, 0);
  CHECK(rules.next_probe() - first >= 1'000);
  CHECK(rules.next_probe() - first <= 2'000);
  const tick second = rules.next_probe();
  CHECK(rules.enter(second) == entry::probe);
  rules.ended(second, true, true, 0);
  CHECK_FALSE(rules.is_breaker_open());
  CHECK(rules.enter(second) == entry::allowed);
}

TEST_CASE("a probe that never ends does not keep the breaker open for ever") {
  guard_rules rules{
      {.id = "g", .breaker = {.initial_delay = 1s, .max_delay = 4s, .max_attempts = 1}}};
  fail_until_shut(rules, 0);
  const tick first = rules.next_probe();
  REQUIRE(rules.enter(first) == entry::probe);
  CHECK(rules.enter(first + 3'999) == entry::breaker_open);
  CHECK(rules.enter(first + 4'000) == entry::probe);
}

TEST_CASE("an ask is repeated as often as may be, and not beyond its deadline") {
  guard_rules rules{
      {.id = "g", .retry = {.initial_delay = 100ms, .max_delay = 200ms, .max_attempts = 3}}};
  constexpr tick late = 1'000'000;
  CHECK(rules.pause_before_next(1, 0, late, 0, 0) >= 50);
  CHECK(rules.pause_before_next(1, 0, late, 0, 50) <= 100);
  CHECK(rules.pause_before_next(3, 0, late, 0, 0) >= 100);
  CHECK(rules.pause_before_next(4, 0, late, 0, 0) == 0);
  CHECK(rules.pause_before_next(1, 0, 50, 0, 0) == 0);
  CHECK(rules.pause_before_next(1, 0, 150, 100, 0) == 0);  // there is no time for another answer
  CHECK(rules.pause_before_next(1, 0, 151, 100, 0) == 50);
}

TEST_CASE("in 10 seconds at most a fifth of the asks are repeats, and 100 more") {
  std::mt19937_64 random{3};
  for (const unsigned asks_a_step : {0u, 1u, 40u}) {
    CAPTURE(asks_a_step);
    repeat_budget budget;
    std::vector<std::pair<tick, bool>> all;  // when, and whether it is a repeat
    for (tick now = 0; now < 40'000; now += 10) {
      for (unsigned i = 0; i < asks_a_step; ++i) {
        budget.note_ask(now);
        all.emplace_back(now, false);
      }
      for (unsigned i = 0; i < random() % 60; ++i)
        if (budget.take(now)) all.emplace_back(now, true);
    }
    // Whole seconds are counted.
    for (tick from = 0; from <= 30; ++from) {
      std::size_t asks = 0, repeats = 0;
      for (const auto& [at, again] : all)
        if (at / 1'000 >= from && at / 1'000 < from + 10) ++(again ? repeats : asks);
      CHECK(repeats <= asks / 5 + 100);
      CHECK(repeats >= 90);  // what there is may be used
    }
  }
}
