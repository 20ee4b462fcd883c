// SPDX-License-Identifier: BSD-3-Clause
// The clock's memory follows the live actors.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/testing/executor.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstddef>
#include <utility>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct done {};
struct lookup {
  using reply = done;
};
struct poll {};
struct daily {};

struct database : actor<lookup> {
  done on(const lookup&) { return {}; }
};

/// Has three different deadlines, each earlier than the one before.
struct visitor : actor<poll, daily> {
  explicit visitor(ref<lookup> to) : db(std::move(to)) { send_after(24h, daily{}); }
  void on(const daily&) {}
  task<> on(const poll&) {
    for (const auto deadline : {5s, 1s}) {
      auto asked = ask(db, lookup{}, deadline);
      const auto reply = co_await asked;
      reply.value();
    }
    stop();
  }
  ref<lookup> db;
};

struct poller : actor<poll, daily> {
  poller(ref<lookup> to, int* count) : db(std::move(to)), days(count) {
    send_after(24h, daily{});
    send_after(10s, poll{});
  }
  void on(const daily&) { ++*days; }
  task<> on(const poll&) {
    send_after(10s, poll{});
    auto asked = ask(db, lookup{}, 1s);
    const auto reply = co_await asked;
    reply.value();
  }
  ref<lookup> db;
  int* days;
};

struct clocked {
  std::size_t entries() { return detail::core_of(run.system()).clock.entries(); }

  int days = 0;
  testing::executor run;
  ref<lookup> db = run.system().spawn<database>({.id = "db"});
};

}  // namespace

TEST_CASE_FIXTURE(clocked, "the clock releases an actor as soon as it ends") {
  for (int i = 0; i < 200; ++i) {
    const auto x = run.system().spawn<visitor>({.id = "visitor"}, db);
    run.send(x, poll{});
    run.advance(20ms);
    REQUIRE(entries() == 0);
    REQUIRE(detail_ref::get(x)->held_only_by(0));
  }
}

TEST_CASE_FIXTURE(clocked, "an actor with three deadlines has two entries, and misses none") {
  run.system().spawn<poller>({.id = "poller"}, db, &days);
  run.advance(24h);
  CHECK(entries() <= 2);
  CHECK(days == 0);
  run.advance(1ms);
  CHECK(days == 1);
}
