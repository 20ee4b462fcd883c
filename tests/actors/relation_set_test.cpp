// SPDX-License-Identifier: BSD-3-Clause
#include "puppet.hpp"

#include <coppice/actors/detail/relation_set_private.hpp>

#include <doctest/doctest.h>

#include <random>
#include <set>

using namespace coppice;
using namespace puppets;

TEST_CASE("a relation set agrees with a multiset") {
  theatre run;
  std::vector<detail::cell*> cells(100);
  for (detail::cell*& each : cells) each = detail_ref::get(run.spawn());
  detail::relation_set set;
  std::multiset<detail::cell*> model, listed;
  std::mt19937 random{1};
  for (int i = 0; i < 5'000; ++i) {
    detail::cell* const x = cells[random() % cells.size()];
    REQUIRE(set.contains(x) == model.contains(x));
    REQUIRE((set.find(x->number()) == x) == model.contains(x));
    if (random() % 2 == 0) set.add(*model.insert(x));
    else REQUIRE(set.erase(x) == (model.erase(x) > 0));
  }
  for (const auto& each : set) listed.insert(each.who.get());
  CHECK(listed == model);
}

TEST_CASE("an actor can watch and link to more than 10000 others") {
  theatre run;
  const auto watcher = run.spawn();
  std::vector<puppet::address> all(10'100);
  for (auto& each : all) each = run.spawn();
  run.in(watcher, [&](puppet& me) {
    for (const auto& each : all) me.watch(each), me.link(each);
    me.unwatch(all[5]);
  });
  for (const auto& each : all) {
    run.system().stop(each, exit_reason::normal());
    run.run_until_idle();
  }
  run.in(watcher, [&](puppet& me) { CHECK(me.notices.size() == all.size() - 1); });
}
