// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/singleton_progress_private.hpp>

#include <doctest/doctest.h>

using namespace coppice::detail;

namespace {

using outcome = singleton_progress::outcome;
using stage = subtree_news::stage;
constexpr std::uint64_t tree = 1, group = 2;

outcome start_with_tree(singleton_progress& p, tick now) {
  p.on_subtree(tree, stage::awaited, false, now);
  p.on_report(report_kind::started, false, now);
  return p.on_subtree(tree, stage::settled, false, now);
}

}  // namespace

TEST_CASE("messages wait for the move of a failing tree only once, and only for a few seconds") {
  singleton_progress p;
  p.on_subtree(tree, stage::awaited, false, 0);
  for (const tick now : {0, 3'000, 6'000}) {
    CHECK(p.on_subtree(tree, stage::failed, false, now) == outcome::failed);
    CHECK(p.expects_move(now) == (now < singleton_progress::move_ms));
  }
  CHECK(p.on_time(60'000) == outcome::open);
}

TEST_CASE("a tree that has given up twice, and then runs, counts as started again") {
  singleton_progress p;
  for (const tick now : {0, 100}) {
    CHECK(start_with_tree(p, now) == outcome::started);
    p.on_subtree(tree, stage::gave_up, false, now);
    CHECK(p.on_report(report_kind::ended, true, now) ==
          (now == 0 ? outcome::open : outcome::failed));
  }
  CHECK(start_with_tree(p, 300) == outcome::open);
  CHECK(p.on_time(100 + singleton_progress::relapse_ms) == outcome::started);
  CHECK(p.on_time(60'000) == outcome::open);
}

TEST_CASE("a tree that lacks an actor, and finds no other node, counts as started") {
  singleton_progress p;
  p.on_subtree(tree, stage::awaited, false, 0);
  CHECK(p.on_subtree(group, stage::missing, false, 0) == outcome::failed);
  CHECK(start_with_tree(p, 0) == outcome::open);
  CHECK(p.on_time(singleton_progress::move_ms) == outcome::started);
}

TEST_CASE("another child that exhausts the singleton is no failure of its tree") {
  singleton_progress p;
  for (const tick now : {0, 100, 200}) {
    CHECK(start_with_tree(p, now) == outcome::started);
    CHECK(p.on_report(report_kind::ended, true, now) == outcome::open);
  }
}

TEST_CASE("messages wait from each attempt on, until its start has succeeded") {
  singleton_progress p;
  p.on_attempt(0);
  CHECK(p.expects_move(0));
  p.on_subtree(tree, stage::awaited, false, 0);
  p.on_subtree(tree, stage::failed, false, 0);
  p.on_left();
  p.on_attempt(60'000);
  CHECK(p.expects_move(60'000));
  CHECK(start_with_tree(p, 60'001) == outcome::started);
  CHECK_FALSE(p.expects_move(60'001));
}
