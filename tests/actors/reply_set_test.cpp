// SPDX-License-Identifier: BSD-3-Clause
#include "puppet.hpp"

#include <coppice/actors/reply_set.hpp>
#include <coppice/actors/testing/responder.hpp>

#include <doctest/doctest.h>

#include <memory>
#include <optional>
#include <thread>

using namespace coppice;
using namespace puppets;

namespace {

using callback = std::function<void(result<number>)>;

/// An actor that fills a set and then takes its entries, and a backend that the test controls.
struct gathering {
  explicit gathering(system_options options = {}) : run{0, options} {}

  void begin(std::size_t max_in_flight, const std::function<void(reply_set<number>&)>& fill) {
    run.begin(asker, [=, this](puppet& me) -> task<> {
      reply_set<number> replies{me, max_in_flight};
      fill(replies);
      while (!replies.empty()) {
        auto waiting = replies.next();
        const auto got = co_await waiting;
        taken.push_back(std::to_string(got->index) + ' ' +
                        (got->reply ? std::to_string(got->reply->n) : code_of(got->reply)));
      }
    });
  }
  void begin_asks(std::size_t max_in_flight, int count) {
    begin(max_in_flight, [this, count](reply_set<number>& replies) {
      for (int i = 0; i < count; ++i) replies.ask(backend.address(), echo{i}, 1s);
    });
  }
  reply_slot<number> next_slot() { return backend.next().value().slot; }

  lines taken;
  theatre run;
  puppet::address asker = run.spawn();
  testing::responder<echo> backend{run.system()};
};

}  // namespace

TEST_CASE("each entry of a reply set completes once, in the order of completion") {
  gathering g;
  g.begin_asks(0, 4);
  auto late = g.next_slot(), failing = g.next_slot();
  g.next_slot().answer(number{7});
  failing.answer(fail("no"));
  g.next_slot();
  g.run.advance(2s);
  late.answer(number{});
  g.run.run_until_idle();
  CHECK(g.taken == lines{"2 7", "1 failed", "3 unanswered", "0 timeout"});
}

TEST_CASE("all returns the remaining entries by index, and a wait that passes cancels nothing") {
  gathering g;
  auto turn = g.run.begin(g.asker, [&](puppet& me) -> task<> {
    reply_set<number> replies{me};
    auto of_none = replies.next();
    const auto nothing = co_await of_none;
    CHECK_FALSE(nothing);
    for (int i = 0; i < 3; ++i) replies.ask(g.backend.address(), echo{i}, 1s);
    auto brief = replies.next(10ms);
    const auto too_early = co_await brief;
    CHECK_FALSE(too_early);
    auto waiting = replies.all();
    const auto all = co_await waiting;
    for (const result<number>& each : all) g.taken.push_back(std::to_string(each.value().n));
    CHECK(replies.empty());
  });
  g.run.advance(50ms);
  auto first = g.next_slot(), second = g.next_slot();
  g.next_slot().answer(number{2});
  first.answer(number{0});
  second.answer(number{1});
  g.run.run_until_idle();
  CHECK(turn.take());
  CHECK(g.taken == lines{"0", "1", "2"});
}

TEST_CASE("all keeps the order of entries, however many the set has returned before") {
  gathering g;
  g.run.begin(g.asker, [&](puppet& me) -> task<> {
    reply_set<number> replies{me};
    for (int round = 0; round < 8; ++round) {
      const callback first = replies.callback(1s), second = replies.callback(1s);
      second(number{2});
      first(number{1});
      auto waiting = replies.all();
      const auto all = co_await waiting;
      std::string& order = g.taken.emplace_back();
      for (const result<number>& each : all) order += std::to_string(each.value().n);
    }
  });
  CHECK(g.taken == lines(8, "12"));
}

TEST_CASE("requests beyond max_in_flight wait, and their deadlines begin when they are sent") {
  gathering g{{.pending_asks = 1}};
  g.begin_asks(1, 3);
  for (int i = 0; i < 3; ++i) {
    g.run.advance(900ms);
    auto only = g.next_slot();
    CHECK_FALSE(g.backend.next());
    only.answer(number{i});
  }
  g.run.run_until_idle();
  CHECK(g.taken == lines{"0 0", "1 1", "2 2"});
}

TEST_CASE("entries in flight count towards pending_asks") {
  gathering g{{.pending_asks = 1}};
  g.begin(0, [&](reply_set<number>& replies) {
    replies.ask(g.backend.address(), echo{}, 1s);
    replies.ask(g.backend.address(), echo{}, 1s);
    replies.callback(1s)(number{});
  });
  CHECK(g.taken == lines{"1 limit", "2 limit"});
}

TEST_CASE("a request that waited in the set keeps the call chain of its turn") {
  gathering g;
  g.begin(1, [&](reply_set<number>& replies) {
    replies.ask(ref<echo>{}, echo{}, 1s);
    replies.ask(g.asker, echo{}, 1s);
  });
  CHECK(g.taken == lines{"0 gone", "1 cycle"});
}

TEST_CASE("a graceful stop waits for a reply set, and a kill drops its unsent requests") {
  gathering g;
  g.begin_asks(1, 2);
  bool is_killed = false;
  SUBCASE("stop") { g.run.system().stop(g.asker); }
  SUBCASE("kill") {
    g.run.kill(g.asker);
    is_killed = true;
  }
  g.next_slot().answer(number{5});
  g.run.advance(2s);
  CHECK(g.backend.next().has_value() == !is_killed);
  CHECK(g.taken == (is_killed ? lines{} : lines{"0 5", "1 timeout"}));
}

TEST_CASE("awaiting a reply set in another turn throws invalid") {
  gathering g;
  std::optional<reply_set<number>> kept;
  g.run.begin(g.asker, [&](puppet& me) -> task<> {
    kept.emplace(me, 1).ask(g.backend.address(), echo{}, 1s);
    kept->ask(g.backend.address(), echo{}, 1s);
    co_return;
  });
  g.next_slot().answer(number{});
  auto later = g.run.begin(g.asker, [&](puppet&) -> task<> {
    auto waiting = kept->all();
    co_await waiting;
  });
  CHECK(mentions(later.take().error().message(), "only in the turn that has created it"));
  CHECK_FALSE(g.backend.next());
}

TEST_CASE("only the first call of a callback counts, and an unused one is unanswered") {
  std::vector<callback> calls;
  {
    gathering g;
    g.begin(1, [&](reply_set<number>& replies) {
      for (int i = 0; i < 4; ++i) calls.push_back(replies.callback(1s));
      replies.ask(g.backend.address(), echo{}, 1s);
    });
    g.next_slot().answer(number{4});
    callback{calls[1]}(number{1});
    calls[1](number{2});
    calls[2] = nullptr;
    calls[3](fail("no"));
    g.run.advance(2s);
    CHECK(g.taken == lines{"4 4", "1 1", "2 unanswered", "3 failed", "0 timeout"});
  }
  calls[0](number{});  // after the end of the system
}

TEST_CASE("callbacks race with each other and with the end of the system" *
          doctest::test_suite("real_time")) {
  for (int round = 0; round < 20; ++round) {
    std::vector<std::jthread> threads;
    actor_runtime home{{.workers = 2}};
    const script body = [&](puppet& me) -> task<> {
      reply_set<number> replies{me};
      std::vector<callback> calls(500);
      for (callback& each : calls) each = replies.callback(1min);
      for (int t = 0; t < 2; ++t)
        threads.emplace_back([calls] {
          for (std::size_t i = 0; i < calls.size(); ++i) calls[i](number{static_cast<int>(i)});
        });
      for (int i = 0; i < 25 * round; ++i) {
        auto waiting = replies.next();
        const auto got = co_await waiting;
        if (got->reply.value().n != static_cast<int>(got->index)) boom(me);
      }
    };
    CHECK(outside{home}.ask(home.spawn<puppet>({.id = "asker"}), play{body}, 1min));
  }
}
