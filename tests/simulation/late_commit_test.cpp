// SPDX-License-Identifier: BSD-3-Clause
// What becomes of a commit that waits for the store beyond the deadline of its request.
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <optional>

using namespace std::chrono_literals;
using namespace coppice;

namespace {

struct balance {
  int cents = 0;
};
struct deposit {
  int account = 1, cents = 0;
  static constexpr auto key = &deposit::account;
  using reply = balance;
};
struct last_balance {
  int account = 1;
  static constexpr auto key = &last_balance::account;
  static constexpr bool allow_stale_read = true;
  using reply = balance;
};
class wallet : public durable<balance, deposit, last_balance> {
 public:
  balance on(const deposit& event) {
    if (event.cents != 0) change().cents += event.cents;
    return state();
  }
  balance on(const last_balance&) { return state(); }
};

struct bank {
  explicit bank(testing::memory_store& store) {
    store.connect(run);
    tree.emplace(run.system(), "bank", [this](children& top) { all = top.keyed<wallet>("all"); });
    run.run_until_idle();
  }
  int add(int cents) { return run.ask(all, deposit{.cents = cents}).value().cents; }

  testing::executor run;
  std::optional<supervised_tree> tree;
  ref<deposit, last_balance> all;
};

}  // namespace

TEST_CASE("a change whose request has timed out is not applied when the store returns") {
  testing::memory_store store;
  bank b{store};
  b.add(1);
  store.outage(true);
  CHECK(b.run.ask(b.all, deposit{.cents = 10}, 1s).error().code() == errc::timeout);
  auto patient = b.run.begin_ask(b.all, deposit{.cents = 100}, 1min);
  b.run.send(b.all, deposit{.cents = 1'000});
  b.run.advance(20s);
  CHECK(b.run.ask(b.all, last_balance{}, 1ms).value().cents == 1);
  store.outage(false);
  b.run.advance(1s);
  REQUIRE(patient.answered());
  CHECK(patient.take().value().cents == 101);
  CHECK(b.add(0) == 1'101);
}

TEST_CASE("the commit of a one-way message outlasts any outage") {
  testing::memory_store store;
  bank b{store};
  b.add(1);
  store.outage(true);
  b.run.send(b.all, deposit{.cents = 10});
  b.run.advance(1min);
  store.outage(false);
  CHECK(b.add(0) == 11);
}
