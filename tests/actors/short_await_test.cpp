// SPDX-License-Identifier: BSD-3-Clause
// Awaiting temporaries, as in `co_await ask(...)`, with real actors.
// coppice: allow-co-await-in-file
#include <memory>
#include <string>

#include <doctest/doctest.h>

#include "tools.hpp"

using namespace std::chrono_literals;
using coppice::result, coppice::task;

namespace {

/// Its use count shows a copy that has leaked or was destroyed twice.
using token = std::shared_ptr<int>;

struct reserved {
  int left;
};
struct reserve {
  std::string sku;
  int quantity;
  using reply = reserved;
};
struct echoed {
  token held;
};
struct echo {
  token held;
  using reply = echoed;
};
struct tour {
  token held;
  using reply = echoed;
};

struct stock : coppice::actor<reserve, echo> {
  task<reserved> on(const reserve& r) {
    if (r.sku == "slow") co_await pause(1s);
    co_return reserved{100 - r.quantity};
  }
  task<echoed> on(const echo& e) {
    co_await pause(10ms);
    co_return echoed{e.held};
  }
};

class till : public coppice::actor<reserve, tour> {
 public:
  till(stock::address from, tools::record seen) : stock_(std::move(from)), seen_(std::move(seen)) {}

  task<result<reserved>> on(const reserve& order) {
    auto left = co_await ask(stock_, reserve{order.sku, 20}, 200ms);
    co_return left;
  }

  /// Waits four times for 10 ms, each time for another kind of awaitable.
  task<result<echoed>> on(const tour& t) {
    const tools::tracer frame{seen_, "handler"};
    (co_await ask(stock_, echo{t.held}, 1s)).value();
    co_await rest(echo{t.held});
    send(stock_, echo{t.held});
    if (!co_await room(stock_, 1s)) co_return coppice::fail("no room");
    co_return co_await outer(echo{t.held});
  }

 private:
  task<> rest(echo) { co_await pause(10ms); }
  task<result<echoed>> outer(const echo& temporary) {
    const tools::tracer frame{seen_, "outer"};
    co_return co_await inner({.held = temporary.held});
  }
  task<result<echoed>> inner(echo e) {
    const tools::tracer frame{seen_, "inner"};
    co_return co_await ask(stock_, echo{e.held}, 1s);
  }

  stock::address stock_;
  tools::record seen_;
};

struct shop {
  token held = std::make_shared<int>();
  tools::record seen;
  coppice::testing::executor run{1};
  stock::address back = run.system().spawn<stock>({.id = "stock"});
  till::address front = run.system().spawn<till>({.id = "till"}, back, seen);
};

}  // namespace

TEST_CASE_FIXTURE(shop, "a temporary ask returns its reply or its timeout") {
  CHECK(run.ask(front, reserve{tools::long_text(), 1}).value().left == 80);
  CHECK(run.ask(front, reserve{"slow", 1}).error().code() == coppice::errc::timeout);
  CHECK(run.now() < 1s);
}

TEST_CASE_FIXTURE(shop, "temporary asks, pauses, room and tasks destroy their arguments once") {
  CHECK(run.ask(front, tour{held}).value().held == held);
  CHECK(run.now() >= 40ms);
  CHECK(held.use_count() == 1);
}

TEST_CASE_FIXTURE(shop, "an exception leaves a statement that has awaited a temporary") {
  coppice::outside{run.system()}.exit(back, coppice::exit_reason::kill());
  CHECK(run.ask(front, tour{held}).error().code() == coppice::errc::crashed);
  CHECK(held.use_count() == 1);
}

TEST_CASE("a kill destroys each awaited temporary once, and the innermost frame first") {
  for (const auto time : {5ms, 15ms, 25ms, 38ms}) {
    CAPTURE(time.count());
    shop s;
    s.run.send(s.front, tour{s.held});
    s.run.advance(time);
    REQUIRE(s.seen.size() == 0);

    coppice::outside{s.run.system()}.exit(s.front, coppice::exit_reason::kill());
    s.run.run_until_idle();
    CHECK(s.seen.text() == (time > 30ms ? "inner, outer, handler" : "handler"));

    s.run.advance(2s);  // the late reply and the deadline find no wait
    CHECK(s.held.use_count() == 1);
  }
}
