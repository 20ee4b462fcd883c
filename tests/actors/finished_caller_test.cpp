// SPDX-License-Identifier: BSD-3-Clause
// A caller that has stopped waiting is not part of a cycle.
#include "puppet.hpp"

#include <doctest/doctest.h>

using namespace coppice;
using namespace puppets;
using std::chrono::milliseconds;

namespace {

/// A asks B, which asks C, which asks A after two seconds. Returns the outcome of that last
/// request.
std::string call_back(milliseconds a_waits, milliseconds b_waits, bool a_awaits = true) {
  theatre run;
  const auto a = run.spawn(), b = run.spawn(), c = run.spawn();
  std::string got;
  const script in_c = [&](puppet& me) -> task<> {
    auto working = me.pause(2s);
    co_await working;
    auto asked = me.ask(a, echo{}, 5s);
    const auto reply = co_await asked;
    got = code_of(reply);
  };
  const script in_b = [&](puppet& me) -> task<> {
    auto asked = me.ask(c, play{in_c}, b_waits);
    const auto reply = co_await asked;
  };
  run.begin(a, [&](puppet& me) -> task<> {
    auto asked = me.ask(b, play{in_b}, a_waits);
    if (!a_awaits) co_return;
    const auto reply = co_await asked;
    auto other_work = me.pause(3s);
    co_await other_work;
  });
  run.advance(10s);
  return got;
}

}  // namespace

TEST_CASE("an actor whose ask has passed its deadline is not part of a cycle") {
  CHECK(call_back(5s, 5s) == "cycle");
  CHECK(call_back(100ms, 5s) == "ok");
  CHECK(call_back(5s, 100ms) == "ok");
}

TEST_CASE("an idle actor that has abandoned its ask is not part of a cycle") {
  CHECK(call_back(5s, 5s, false) == "ok");
}
