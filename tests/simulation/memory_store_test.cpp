// SPDX-License-Identifier: BSD-3-Clause
// Durable actors, queues and singletons in virtual time, as docs/concepts/testing.md shows them.
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

#include <optional>

using namespace std::chrono_literals;

namespace memory_store_test {

struct balance {
  int cents = 0;
};
struct deposit {
  static constexpr std::string_view name = "bank.deposit";
  std::string account;
  int cents = 0;
  static constexpr auto key = &deposit::account;
  using reply = coppice::done;
};
struct get_balance {
  static constexpr std::string_view name = "bank.get_balance";
  std::string account;
  static constexpr auto key = &get_balance::account;
  using reply = balance;
};

class account : public coppice::durable<balance, deposit, get_balance> {
 public:
  coppice::done on(const deposit& d) {
    change().cents += d.cents;
    return {};
  }
  balance on(const get_balance&) { return state(); }
};

struct ticket {
  std::uint64_t term = 0;
};
struct draw {
  static constexpr std::string_view name = "bank.draw";
  using reply = ticket;
};
class dispenser : public coppice::singleton_actor<draw> {
 public:
  ticket on(const draw&) { return {fencing_token(*this)}; }
};

struct bank_test {
  explicit bank_test(std::uint64_t seed = 0) : run{seed} {
    store.connect(run);
    start();
  }
  void start() {
    bank.emplace(run.system(), "bank", [this](coppice::children& top) {
      accounts = top.keyed<account>("accounts");
      deposits = top.queue<deposit>("deposits", accounts);
    });
    run.run_until_idle();
  }
  int cents() { return run.ask(accounts, get_balance{"ann"}).value().cents; }

  coppice::testing::executor run;
  coppice::testing::memory_store store;
  coppice::ref<deposit, get_balance> accounts;
  coppice::ref<deposit> deposits;
  std::optional<coppice::supervised_tree> bank;
};

TEST_CASE_FIXTURE(bank_test, "a crash keeps what was acknowledged, and loses what was not") {
  CHECK(run.ask(accounts, deposit{"ann", 5}));
  store.outage(true);
  auto uncommitted = run.begin_ask(accounts, deposit{"ann", 7}, 1min);
  run.advance(10s);
  CHECK_FALSE(uncommitted.answered());  // the reply waits for the commit
  store.crash(run, *bank);
  store.outage(false);
  start();
  CHECK(cents() == 5);
}

TEST_CASE_FIXTURE(bank_test, "a graceful restart keeps queued messages") {
  CHECK(run.ask(deposits, deposit{"ann", 5}));
  bank->request_stop();
  run.advance(1min);
  CHECK(bank->ended().value().clean());
  start();
  run.advance(1s);
  CHECK(cents() == 5);
}

TEST_CASE_FIXTURE(bank_test, "requests wait through an outage, and succeed after it") {
  store.outage(true);
  auto asked = run.begin_ask(deposits, deposit{"ann", 7}, 1min);
  run.advance(30s);
  CHECK_FALSE(asked.answered());
  store.outage(false);
  run.advance(1s);
  REQUIRE(asked.answered());
  CHECK(asked.take());
  CHECK(cents() == 7);
}

TEST_CASE("an acknowledged message is applied once, at whichever step the process crashes") {
  int acknowledged = 0, lost = 0;
  for (int steps = 0; steps < 40; ++steps) {
    CAPTURE(steps);
    bank_test t{static_cast<std::uint64_t>(steps)};
    t.store.lose_one_reply_in(steps % 2 == 0 ? 0 : 3);
    auto asked = t.run.begin_ask(t.deposits, deposit{"ann", 1}, 1min);
    for (int n = 0; n < steps; ++n) t.run.step();
    t.store.crash(t.run, *t.bank);
    const bool was_acknowledged = asked.answered() && asked.take();
    t.start();
    t.run.advance(5s);
    const int applied = t.cents();
    CHECK(applied <= 1);
    CHECK(applied >= was_acknowledged);
    acknowledged += was_acknowledged;
    lost += applied == 0;
  }
  CHECK(acknowledged > 0);
  CHECK(lost > 0);
}

TEST_CASE("a balance survives the loss of each node") {
  using coppice::testing::simulated_node;
  // These three must outlive the simulation.
  coppice::testing::memory_store store;
  std::optional<coppice::supervised_tree> trees[3];
  coppice::ref<deposit, get_balance> accounts[3];

  const auto start_node = [&](simulated_node& node) {
    const std::size_t i = node.index();
    store.connect(node);
    trees[i].emplace(node.system(), "bank", [&accounts, i](coppice::children& top) {
      accounts[i] = top.keyed<account>("accounts");
    });
    node.run().run_until_idle();
    node.plant(trees[i]->root());
  };
  const auto end_node = [&](simulated_node& node) {
    accounts[node.index()] = {};
    trees[node.index()].reset();
  };
  coppice::testing::simulation run{
      {.seed = 7, .nodes = {"alpha", "beta", "gamma"}, .on_start = start_node, .on_end = end_node}};
  const auto ask_from = [&](std::size_t i, auto request) {
    auto asked = run[i].run().begin_ask(accounts[i], std::move(request), 30s);
    run.advance_until([&] { return asked.ready(); }, 31s);
    return asked.take();
  };

  int expected = 0;
  for (std::size_t victim = 0; victim < 3; ++victim) {
    run.start();  // starts the nodes that are down
    REQUIRE(run.advance_until([&] { return run.all_up(); }, 30s));
    REQUIRE(ask_from(victim, deposit{"ann", 5}));
    expected += 5;

    run.end(victim, coppice::testing::crash::killed);
    const std::size_t survivor = (victim + 1) % 3;
    CHECK(ask_from(survivor, get_balance{"ann"}).value().cents == expected);
  }
}

TEST_CASE("a singleton moves with a higher term when its simulated node is killed") {
  coppice::testing::memory_store store{{.max_latency = 2ms}};
  std::optional<coppice::supervised_tree> trees[2];
  coppice::ref<draw> tickets[2];
  coppice::testing::simulation run{{
      .nodes = {"alpha", "beta"},
      .on_start =
          [&](coppice::testing::simulated_node& node) {
            const std::size_t i = node.index();
            store.connect(node);
            trees[i].emplace(node.system(), "bank", [&tickets, i](coppice::children& top) {
              tickets[i] = top.singleton<dispenser>("tickets");
            });
            node.run().run_until_idle();
            node.plant(trees[i]->root());
          },
      .on_end =
          [&](coppice::testing::simulated_node& node) {
            tickets[node.index()] = {};
            trees[node.index()].reset();
          },
  }};
  const auto term_through = [&](std::size_t i) {
    auto asked = run[i].run().begin_ask(tickets[i], draw{}, 30s);
    REQUIRE(run.advance_until([&] { return asked.answered(); }, 31s));
    return asked.take().value().term;
  };
  run.start(0);
  const std::uint64_t first = term_through(0);
  run.end(0, coppice::testing::crash::killed);
  run.start(1);
  CHECK(term_through(1) > first);
}

}  // namespace memory_store_test
