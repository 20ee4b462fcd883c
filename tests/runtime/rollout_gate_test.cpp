// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/census_private.hpp>
#include <coppice/runtime/catalog/rollout_gate_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>

#include <doctest/doctest.h>

#include <string>
#include <vector>

#include "golden_rows.hpp"

using namespace coppice;

TEST_CASE("a node is held back unless the serving peers cannot read the data either") {
  const std::vector<detail::unreadable_entry> unreadable{{"purses", 7, "why"}};
  const detail::catalog_peer able{"beta", {"purses"}},
      unable{"beta", {"purses"}, {.unreadable = {7}}};
  detail::rollout_gate gate;
  CHECK(gate.decide({}, false, {able}, 0).empty());
  CHECK_FALSE(gate.decide(unreadable, true, {}, 0).empty());
  CHECK(gate.decide(unreadable, true, {able}, 60'000).starts_with("the node is held back"));
  CHECK_FALSE(gate.decide(unreadable, true, {unable}, 61'000).empty());
  CHECK(gate.decide(unreadable, true, {unable}, 63'000).empty());
  CHECK(gate.decide(unreadable, true, {able}, 64'000).empty());
}

TEST_CASE("a build stays held back when its peers are gone, also in a later process") {
  const std::vector<detail::unreadable_entry> unreadable{{"purses", 7, "why"}};
  detail::rollout_gate first, later;
  first.decide(unreadable, true, {{"beta", {"purses"}}}, 0);
  CHECK(first.decide(unreadable, true, {}, 60'000).starts_with("the node is held back"));

  later.recall(first.changes().at(0));
  const detail::catalog_peer also_held{"beta", {}, {.unreadable = {7}}};
  CHECK(later.decide(unreadable, true, {also_held}, 0).starts_with("the node is held back"));
  SUBCASE("until the data is gone") { CHECK(later.decide({}, true, {}, 1).empty()); }
  SUBCASE("even if a peer serves without reading the data") {
    const detail::catalog_peer unable{"beta", {"purses"}, {.unreadable = {7}}};
    CHECK_FALSE(later.decide(unreadable, true, {unable}, 60'000).empty());
  }
  SUBCASE("until an operator accepts it on any node") {
    first.accept(unreadable);
    later.recall(first.changes().at(0));
    CHECK(later.decide(unreadable, true, {}, 60'000).empty());
  }
  SUBCASE("but not for data that no peer could read") {
    CHECK(later.decide({{"purses", 8, "why"}}, true, {}, 60'000).empty());
  }
}

TEST_CASE("the hold of a second bad build leaves that of the first in the store") {
  detail::rollout_gate second;
  second.recall({7});
  second.decide({{"purses", 8, "why"}}, true, {{"beta", {"purses"}}}, 0);
  CHECK(second.changes() == std::vector<detail::entry_hold>{{8, true}});
  second.on_stored({8, true});
  CHECK(second.changes().empty());
}

TEST_CASE("a hold is released if the peer that caused it turns out to be unable as well") {
  const std::vector<detail::unreadable_entry> unreadable{{"purses", 7, "why"}};
  detail::rollout_gate gate;
  gate.decide(unreadable, true, {{"beta", {"purses"}}}, 0);
  bool stays = false;
  SUBCASE("while it keeps running") {}
  SUBCASE("but not after its restart") {
    gate.decide(unreadable, true, {}, 1);
    stays = true;
  }
  gate.decide(unreadable, true, {{"beta", {"purses"}, {.unreadable = {7}}}}, 2);
  CHECK(gate.is_holding() == stays);
  CHECK(gate.changes().at(0).is_active == stays);
}

TEST_CASE("the row of a held-back build keeps its format, and no release takes it for a schema") {
  store::table rows;
  golden_rows::load(rows, "held-build-row.txt");
  const std::string value = rows.read({"k/%held/7"}).value;
  CHECK(value == detail::row_value(detail::entry_hold{7, true}));
  detail::entry_hold held;
  REQUIRE(detail::read_value(value, held));
  CHECK(held == detail::entry_hold{7, true});
  detail::catalog_entry entry;
  CHECK_FALSE(detail::read_value(value, entry));
}
