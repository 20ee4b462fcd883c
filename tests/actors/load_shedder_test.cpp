// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/load_shedder.hpp>

#include <doctest/doctest.h>

#include <coppice/actors/priority.hpp>

#include <cstdint>

using coppice::priority;
using coppice::detail::load_shedder;

namespace {

constexpr double step = 50;

/// Returns the time at which it sheds: deadlines have been missed around several starts.
double overload(load_shedder& rules) {
  double now = 0;
  for (; !rules.tighten(now); now += step) {
    rules.on_miss(now);
    rules.on_start(now, 1);
  }
  return now;
}

/// Offers requests until one is refused, and returns how many wait then.
std::uint32_t fill(load_shedder& rules, double now, priority of, double time_left) {
  std::uint32_t waiting = 0;
  while (waiting < 10'000 && rules.admit(now, {of, time_left, waiting})) ++waiting;
  return waiting;
}

struct has_field {
  int priority = 0;
};
struct has_other_constant {
  static constexpr int priority = 2;
};
struct is_critical {
  static constexpr auto priority = coppice::priority::critical;
};

}  // namespace

TEST_CASE("only a static member of the type coppice::priority is an event's priority") {
  using coppice::detail::event_type_of;
  CHECK(event_type_of<has_field>.priority == priority::normal);
  CHECK(event_type_of<has_other_constant>.priority == priority::normal);
  CHECK(event_type_of<is_critical>.priority == priority::critical);
}

TEST_CASE("nothing is shed before a deadline was missed") {
  load_shedder rules;
  for (int i = 0; i < 100; ++i) rules.on_start(i * step, 1);
  CHECK_FALSE(rules.tighten(5'000));
  CHECK(fill(rules, 5'000, priority::normal, 1) == 10'000);
}

TEST_CASE("misses that all come at once shed only optional requests") {
  load_shedder rules;
  for (int i = 0; i < 100; ++i) rules.on_miss(0);
  for (int i = 0; i < 5; ++i) rules.on_start(i * step, 1);
  REQUIRE(rules.tighten(4 * step));
  CHECK(fill(rules, 4 * step, priority::normal, 1) == 10'000);
  CHECK(fill(rules, 4 * step, priority::optional, 60'000) == 2);
}

TEST_CASE("a queue that runs empty within 100 ms sheds nothing") {
  load_shedder rules;
  for (int now = 0; now < 90; now += 10) {
    rules.on_miss(now);
    rules.on_start(now, 1);
    CHECK_FALSE(rules.tighten(now));
  }
  rules.on_idle(90);
  CHECK_FALSE(rules.is_active());
}

TEST_CASE("an overloaded queue is long for a first burst, and short once that has filled it") {
  load_shedder rules;
  const double now = overload(rules);
  rules.on_start(now, 1);
  CHECK(rules.interval(now) == step);
  CHECK(fill(rules, now, priority::normal, 10'000) == 178);
  CHECK(fill(rules, now, priority::normal, 10'000) == 16);
  CHECK(fill(rules, now, priority::critical, 10'000) == 179);
  CHECK(fill(rules, now, coppice::detail::never_shed, 10'000) == 10'000);
}

TEST_CASE("a request that would finish late is not started while others wait") {
  load_shedder rules;
  const double now = overload(rules);
  rules.on_start(now, 1);
  CHECK(rules.may_start(now, {priority::normal, step, 1}));
  CHECK(rules.may_start(now, {priority::normal, step - 1, 0}));
  CHECK(rules.may_start(now, {coppice::detail::never_shed, step - 1, 1}));
  CHECK_FALSE(rules.may_start(now, {priority::critical, step - 1, 1}));
}

TEST_CASE("a receiver that is down sheds nothing, and its downtime is not measured") {
  load_shedder rules;
  const double later = overload(rules) + 60'000;
  rules.on_down();
  CHECK(fill(rules, later, priority::normal, 1) == 10'000);
  rules.on_start(later, 1);
  CHECK(rules.interval(later) == step);
}

TEST_CASE("an idle receiver takes any request, and forgets an overload that is over") {
  load_shedder rules;
  const double now = overload(rules);
  fill(rules, now, priority::normal, 500);
  rules.on_idle(now);
  CHECK(rules.admit(now, {priority::normal, 1, 0}));
  rules.on_idle(now);
  CHECK(rules.is_active());
  CHECK(rules.admit(now + load_shedder::calm, {priority::normal, 1, 0}));
  CHECK_FALSE(rules.is_active());
}
