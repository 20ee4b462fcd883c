// SPDX-License-Identifier: BSD-3-Clause
// The pure rules of ranks. tests/simulation/rank_test.cpp has whole clusters.
#include <coppice/supervision/groups/placement_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <random>
#include <set>
#include <string>
#include <vector>

using namespace coppice::detail;

namespace {

placement_view established_hosts(std::initializer_list<std::uint32_t> ranks) {
  placement_view view{.has_met_peers = true};
  for (const std::uint32_t rank : ranks) {
    const auto node = static_cast<std::uint32_t>(view.members.size());
    view.members.push_back({.node = node,
                            .name = std::to_string(node),
                            .epoch = 1,
                            .has_role = true,
                            .rank = rank,
                            .state = {.is_established = true}});
  }
  return view;
}

/// A node of rank 1 that watches one of rank 0.
struct standby {
  void observe() { rules.observe(members, now); }
  tick time_to_pass() {
    const tick start = now;
    for (observe(); !rules.has_passed(1) && now - start < 1'000'000; observe()) now += 100;
    return now - start;
  }
  void crash() {
    rules.observe(std::span{members}.first(1), now);
    ++preferred.epoch;
  }

  std::vector<placement_member> members = established_hosts({1, 0}).members;
  placement_member& preferred = members[1];
  probation rules;
  tick now = 1;
};

}  // namespace

TEST_CASE_FIXTURE(standby, "each crash doubles a better host's probation, up to 256 s") {
  for (const tick seconds : {1, 2, 4, 8, 16, 32, 64, 128, 256, 256}) {
    CHECK(time_to_pass() == seconds * 1'000);
    CHECK_FALSE(rules.needs_time());
    crash();
    CHECK_FALSE(rules.has_passed(1));
  }
}

TEST_CASE_FIXTURE(standby,
                  "a quick restart or a lost store counts as a crash, and a drain does not") {
  time_to_pass();
  ++preferred.epoch;
  CHECK(time_to_pass() == 2'000);
  preferred.is_withdrawn = true;
  observe();
  preferred.is_withdrawn = false;
  CHECK(time_to_pass() == 4'000);
  preferred.is_drained = true;
  ++preferred.epoch;
  observe();
  crash();
  preferred.is_drained = false;
  CHECK(time_to_pass() == 4'000);
}

TEST_CASE_FIXTURE(standby, "ten minutes without a crash make up for all earlier ones") {
  for (int i = 0; i < 5; ++i) {
    observe();
    crash();
  }
  observe();
  now += probation::memory_ms - 1;
  crash();
  CHECK(time_to_pass() == 64'000);
  now += probation::memory_ms;
  crash();
  CHECK(time_to_pass() == 2'000);
}

TEST_CASE_FIXTURE(standby,
                  "probation begins when a host is ready, and again after it was suspect") {
  preferred.is_ready = false;
  observe();
  now += 60'000;
  observe();
  CHECK_FALSE(rules.has_passed(1));
  CHECK_FALSE(rules.needs_time());
  preferred.is_ready = true;
  CHECK(time_to_pass() == 1'000);
  preferred.is_suspect = true;
  observe();
  preferred.is_suspect = false;
  CHECK(time_to_pass() == 1'000);
}

TEST_CASE("a new host is on probation only if it is better than all established ones") {
  const auto is_on_probation = [](placement_view view) {
    view.members[0].state.is_established = false;
    return ranking{view, [](const placement_member&) { return false; }}.is_on_probation(
        view.members[0]);
  };
  CHECK(is_on_probation(established_hosts({0, 1})));
  CHECK_FALSE(is_on_probation(established_hosts({0, 0, 1})));
  CHECK_FALSE(is_on_probation(established_hosts({1, 0, 2})));
  CHECK_FALSE(is_on_probation(established_hosts({0})));
  placement_view view = established_hosts({0, 1});
  SUBCASE("the other is drained") { view.members[1].is_drained = true; }
  SUBCASE("the other cannot start the singleton") { ++view.members[1].state.turn; }
  CHECK_FALSE(is_on_probation(view));
}

TEST_CASE("if all hosts are unready, durable keys still go to the lowest rank") {
  placement_view view = established_hosts({2, 1, 3});
  for (placement_member& m : view.members) m.is_ready = false;
  placement rules{placement_kind::durable_keys, "group", view.members.front(), 1};
  rules.on_view(view, 1);
  for (int key = 0; key < 20; ++key) CHECK(rules.owner_of(std::to_string(key), 1) == 1U);
}

TEST_CASE("a refused connection sends no durable key to a worse rank") {
  const placement_view view = established_hosts({2, 1, 3, 4});
  placement rules{placement_kind::durable_keys, "group", view.members.front(), 1};
  rules.on_view(view, 1);
  rules.avoid(1, 100);
  for (int key = 0; key < 20; ++key) CHECK(rules.owner_of(std::to_string(key), 1) == 1U);
}
