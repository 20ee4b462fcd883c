// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/chaos/chaos_outages.hpp>
#include <coppice/runtime/command/chaos/chaos_plan.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <set>

using namespace coppice::command::chaos;
using namespace std::chrono_literals;

namespace {

plan_options all_faults(std::uint64_t seed) {
  using enum fault_kind;
  return {.seed = seed,
          .kinds = {kill, pause, cut, restart, actor, store},
          .victims = {"a", "b", "c"},
          .nodes = {"a", "b", "c", "d"},
          .duration = 30s,
          .every = 5s};
}

}  // namespace

TEST_CASE("a seed has the same schedule in every release") {
  std::string text;
  for (const plan_step& step : make_plan(all_faults(7))) text += describe(step.faults.at(0)) + "; ";
  CHECK(text ==
        "restart a; kill the store; cut b -> a for 2.9 s; kill an actor on c; "
        "pause a for 0.5 s; kill b; ");
}

TEST_CASE("the schedule depends on the seed, and not on the order of the options") {
  plan_options other = all_faults(7);
  std::reverse(other.kinds.begin(), other.kinds.end());
  std::reverse(other.victims.begin(), other.victims.end());
  std::reverse(other.nodes.begin(), other.nodes.end());
  other.duration = 1min;
  std::vector<plan_step> longer = make_plan(other);
  REQUIRE(longer.size() == 12);
  longer.resize(6);
  CHECK(longer == make_plan(all_faults(7)));
  CHECK(longer != make_plan(all_faults(8)));
}

TEST_CASE("each kind occurs in each round, and simultaneous faults hit different victims") {
  for (std::uint64_t seed = 0; seed < 200; ++seed) {
    plan_options options = all_faults(seed);
    std::set<fault_kind> kinds;
    for (const plan_step& step : make_plan(options)) kinds.insert(step.faults.at(0).kind);
    CHECK(kinds.size() == 6);
    options.at_once = 5;
    for (const plan_step& step : make_plan(options)) {
      std::set<std::string> victims;
      for (const fault& f : step.faults) {
        CHECK(victims.insert(f.node).second);
        CHECK(f.node != "d");
        CHECK(std::count(f.peers.begin(), f.peers.end(), f.node) == 0);
      }
      CHECK(victims.size() >= 2);
    }
  }
}

TEST_CASE("an outage lasts from the start of a failed probe to the end of a successful one") {
  outage_meter meter;
  const outage_meter::time_point zero{};
  meter.record(zero, zero + 3s, true);
  CHECK(meter.longest() == 0s);
  CHECK(meter.longest_wait() == 3s);
  meter.record(zero + 4s, zero + 5s, false);
  CHECK(meter.longest() == 1s);
  CHECK_FALSE(meter.passes_since(zero));
  meter.reset();
  CHECK(meter.longest_wait() == 0s);
  meter.record(zero + 6s, zero + 7s, true);
  CHECK(meter.longest() == 3s);
  CHECK(meter.longest_wait() == 3s);
  CHECK(meter.passes_since(zero + 6s));
  CHECK_FALSE(meter.passes_since(zero + 7s));
}
