// SPDX-License-Identifier: BSD-3-Clause
// A durable keyed group over several nodes, of which some are lost.
#include "ledger.hpp"

#include <coppice/supervision/calls.hpp>

using namespace simulated_ledger;

TEST_CASE("each key has one actor, on whichever node it is, and all nodes see the same state") {
  ledger l{1};
  for (int i = 0; i < 30; ++i) {
    const auto done = l.ask(static_cast<std::size_t>(i % 3), note{std::to_string(i / 3), i});
    REQUIRE(done);
    CHECK(done->count == i % 3 + 1);
  }
  std::uint32_t actors = 0;
  for (std::size_t at = 0; at < 3; ++at) {
    const std::uint32_t here = l.state_at(at).copies;
    CHECK(here > 0);
    actors += here;
  }
  CHECK(actors == 10);
}

TEST_CASE("when a node is lost others go on with its keys, and nobody is told") {
  for (const std::string how : {"killed", "powered off", "stalled"}) {
    CAPTURE(how);
    ledger l{2};
    std::vector<testing::executor::question<note>> asked;
    for (int i = 0; i < 40; ++i) asked.push_back(l.begin(0, note{std::to_string(i % 10), i, 5}));
    l.run.advance(10ms);
    if (how == "stalled") l.run.stall(1, 30s);
    else l.run.end(1, how == "killed" ? testing::crash::killed : testing::crash::powered_off);
    for (auto& a : asked) {
      REQUIRE(l.run.advance_until([&] { return a.answered(); }, 9s));
      const auto done = a.take();
      REQUIRE(done);
    }
    for (int k = 0; k < 10; ++k) {
      const auto all = l.ask(2, read_all{std::to_string(k)});
      REQUIRE(all);
      std::string text;
      for (const int n : all->entries) text += std::to_string(n) + ' ';
      CAPTURE(text);
      CHECK(all->entries == std::vector{k, k + 10, k + 20, k + 30});
    }
  }
}

TEST_CASE("requests that have not left for a node when it falls silent go to another") {
  ledger l{1};
  l.run.end(1, testing::crash::powered_off);  // before its group's address has been resolved
  std::vector<testing::executor::question<note>> asked;
  asked.reserve(40);
  for (int i = 0; i < 40; ++i) asked.push_back(l.begin(0, note{std::to_string(i % 10), i}, 2s));
  l.run.advance(3s);
  for (auto& a : asked) CHECK(a.take());
}

TEST_CASE("a read whose reply is lost is retried in order, also if its actor has restarted") {
  ledger l{1};
  REQUIRE(l.ask(0, note{"b", 1}));  // beta serves this key
  l.run.cut(1, 0);
  auto read = l.begin(0, read_all{"b"});
  l.run.advance(20ms);
  auto actor = l.run[1].run().begin_ask(
      detail_ref::make<ref<which_child>>(detail_ref::get(l.accounts[1])), which_child{"b"});
  REQUIRE(l.run.advance_until([&] { return actor.answered(); }, 10ms));
  l.run.run_on(1, [&](testing::simulated_node&) {
    detail_ref::get(actor.take().value().address)->kill(exit_reason::killed());
  });
  l.run.advance(20ms);
  auto change = l.begin(0, note{"b", 2});
  l.run.advance(20ms);
  l.run.end(1, testing::crash::powered_off);
  l.run.advance(3s);
  CHECK(read.take().value().entries == std::vector{1});
  CHECK(change.take().value().count == 2);
}

TEST_CASE("a node that is drained fails no ask, and ends with no actor") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    ledger l{seed};
    std::vector<testing::executor::question<note>> asked;
    for (int i = 0; i < 60; ++i) {
      asked.push_back(l.begin(static_cast<std::size_t>(i % 3), note{std::to_string(i % 10), i, 3}));
      if (i != 30) continue;
      auto drained = l.drain(1);
      REQUIRE(l.run.advance_until([&] { return drained.answered(); }, 8s));
      CHECK(drained.take());
      CHECK(l.state_at(1).copies == 0);
    }
    for (auto& a : asked) {
      REQUIRE(l.run.advance_until([&] { return a.answered(); }, 9s));
      CHECK(a.take());
    }
    CHECK(l.state_at(1).copies == 0);
    l.drain(1, false);
    l.run.advance(1s);
    for (int k = 0; k < 10; ++k) {
      const auto all = l.ask(1, read_all{std::to_string(k)});
      REQUIRE(all);
      CHECK(all->entries.size() == 6);
    }
    CHECK(l.state_at(1).copies > 0);
  }
}

TEST_CASE("a backup that is put back under running nodes is what they all go on with") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    ledger l{seed};
    int number = 0;
    for (; number < 30; ++number)
      REQUIRE(
          l.ask(static_cast<std::size_t>(number % 3), note{std::to_string(number % 5), number}));
    store::table backup = l.store.records();
    for (; number < 60; ++number)
      REQUIRE(
          l.ask(static_cast<std::size_t>(number % 3), note{std::to_string(number % 5), number}));
    backup.opened_after(l.store.records());
    l.store.records() = backup;
    for (; number < 90; ++number)
      REQUIRE(
          l.ask(static_cast<std::size_t>(number % 3), note{std::to_string(number % 5), number}));
    for (int k = 0; k < 5; ++k) {
      std::vector<int> expected;
      for (int n = k; n < 90; n += 5)
        if (n < 30 || n >= 60) expected.push_back(n);
      const auto all = l.ask(0, read_all{std::to_string(k)});
      REQUIRE(all);
      CHECK(all->entries == expected);
    }
  }
}
