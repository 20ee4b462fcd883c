// SPDX-License-Identifier: BSD-3-Clause
// One actor for each key.
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include "durable_stage.hpp"

#include <map>

using namespace groups_tools;

namespace {

struct seen {
  std::string who;
  int times = 0;
};
struct knock {
  std::string at;
  static constexpr auto key = &knock::at;
  using reply = seen;
};
struct ring {
  int door = 0;
  static constexpr auto key = &ring::door;
  using reply = seen;
};
struct tick {};
/// Its field is called `key`, and it has none.
struct hand_over {
  std::string key;
};

class door : public coppice::actor<knock, ring, tick, hand_over> {
 public:
  explicit door(int* open) : open_(open) { ++*open_; }
  ~door() { --*open_; }
  seen on(const knock&) { return {path(), ++times_}; }
  seen on(const ring&) { return {path(), ++times_}; }
  void on(const tick&) {}
  void on(const hand_over&) {}

 private:
  int* open_;
  int times_ = 0;
};
static_assert(std::is_same_v<coppice::keyed_ref<door>, coppice::ref<knock, ring>>);

struct count {
  int n = 0;
};
class one : public coppice::durable<count, knock> {
 public:
  seen on(const knock&) { return {}; }
};

struct street : stage {
  int open = 0;
  coppice::ref<knock, ring> doors;
  explicit street(coppice::group_options spec = {
                      .id = "doors", .passivate_after = 1s, .capacity = 3}) {
    plant([&, spec](coppice::children& all) { doors = all.keyed<door>(spec, &open); });
  }
  std::string knocked(std::string at) {
    const auto answer = run.ask(doors, knock{std::move(at)});
    return answer ? answer->who + ' ' + std::to_string(answer->times)
                  : std::string{name(answer.error().code())};
  }
};

}  // namespace

TEST_CASE("each key has an actor of its own, whichever event asks for it") {
  street s;
  CHECK(s.knocked("1") == "/site/doors/1 1");
  CHECK(s.knocked("2") == "/site/doors/2 1");
  CHECK(s.knocked("1") == "/site/doors/1 2");
  CHECK(s.run.ask(s.doors, ring{1})->times == 3);
  CHECK(s.knocked("a/b %\n") == "/site/doors/a%2Fb%20%25%0A 1");
  CHECK(s.open == 3);
}

TEST_CASE("a key has 1 to 256 bytes") {
  street s;
  CHECK(s.knocked("") == "invalid");
  CHECK(s.knocked(std::string(257, 'x')) == "invalid");
  CHECK(s.knocked(std::string(256, 'x')) == "/site/doors/" + std::string(61, 'x') + "... 1");
}

TEST_CASE("an actor that nobody asks for is put away, and made anew when somebody does") {
  street s;
  s.knocked("1");
  s.run.advance(700ms);
  s.knocked("2");
  s.run.advance(700ms);
  CHECK(s.open == 1);
  CHECK(s.knocked("1") == "/site/doors/1 1");
  CHECK(s.knocked("2") == "/site/doors/2 2");
  s.run.advance(5s);
  CHECK(s.open == 0);
}

TEST_CASE("beyond the most that there may be, the longest idle one makes room") {
  street s;
  for (const char* at : {"1", "2", "3", "1", "4"}) {
    s.knocked(at);
    s.run.advance(2ms);
  }
  CHECK(s.open == 3);
  CHECK(s.knocked("1") == "/site/doors/1 3");
  CHECK(s.knocked("2") == "/site/doors/2 1");
}

TEST_CASE("what comes while an actor is put away waits for the next one") {
  for (int steps = 0; steps < 40; ++steps) {
    CAPTURE(steps);
    street s;
    s.knocked("1");
    for (const char* at : {"2", "3"}) s.knocked(at);
    auto last = s.run.begin_ask(s.doors, knock{"4"});
    for (int i = 0; i < steps; ++i) s.run.step();
    auto first = s.run.begin_ask(s.doors, knock{"1"});
    REQUIRE(s.until([&] { return first.answered() && last.answered(); }));
    CHECK(last.take());
    const auto again = first.take();
    REQUIRE(again);
    CHECK(again->times <= 2);
  }
}

TEST_CASE("at most 10,000 events wait for an actor that is being put away") {
  class slow : public coppice::actor<knock> {
   public:
    seen on(const knock&) { return {path(), 1}; }
    coppice::task<> stopping(const coppice::exit_reason&) {
      auto leaving = pause(2s);
      co_await leaving;
    }
  };
  stage s;
  coppice::ref<knock> doors;
  s.plant([&](coppice::children& all) {
    doors = all.keyed<slow>({.id = "doors", .passivate_after = 1s});
  });
  CHECK(s.run.ask(doors, knock{"1"}));
  s.run.advance(1500ms);  // it has begun to leave
  std::vector<coppice::testing::executor::question<knock>> asked;
  for (int i = 0; i < 10'001; ++i) asked.push_back(s.run.begin_ask(doors, knock{"1"}, 60s));
  s.run.run_until_idle();
  REQUIRE(asked.back().answered());
  CHECK(asked.back().take().error().code() == coppice::errc::overloaded);
  CHECK_FALSE(asked.front().answered());
  s.run.advance(5s);
  for (std::size_t i = 0; i + 1 < asked.size(); ++i) REQUIRE(asked[i].take());
}

TEST_CASE("a keyed group that cannot be is refused") {
  const auto refusal = [](const coppice::group_options& spec, std::size_t nodes = 1,
                          bool with_store = true) {
    stage s;
    coppice::detail::context_of(coppice::detail::core_of(s.run.system())).nodes = nodes;
    if (!with_store)
      coppice::detail::durable_registry::of(coppice::detail::core_of(s.run.system())).open_store =
          nullptr;
    s.tree.emplace(s.run.system(), "site", [&](coppice::children& all) { all.keyed<one>(spec); });
    s.run.run_until_idle();
    REQUIRE(s.tree->ended());
    return s.tree->ended()->text();
  };
  const auto says = [](const std::string& text, const char* part) {
    CAPTURE(text);
    CHECK(text.find(part) != std::string::npos);
  };
  says(refusal({.id = "a", .replicas = 2}), "and `max_in_flight` are for replicas");
  says(refusal({.id = "a", .passivate_after = 1ms}), "`passivate_after`");
  says(refusal({.id = "a", .capacity = 0}), "choose 1 to 1000000");
  says(refusal({.id = "a", .child = {.own_thread = true}}), "cannot have threads of their own");
  says(refusal({.id = "a"}, 3),
       "group \"a\": its actors are spread over the nodes, and the event knock has no name");
  says(refusal({.id = "a"}, 1, false), "this actor system has no store: run them in a node");
}

TEST_CASE("the state of two groups is not mixed up") {
  stage s;
  s.store.holds = false;
  const auto build = [](coppice::children& all) {
    all.keyed<one>("a");
    all.subtree("b", [](coppice::children& below) { below.keyed<one>("a"); });
  };
  s.tree.emplace(s.run.system(), "site", build);
  s.run.run_until_idle();
  REQUIRE(s.tree->ended());
  const std::string why = s.tree->ended()->text();
  CAPTURE(why);
  CHECK(why.find("the durable group at /site/a has the id \"a\" already") != std::string::npos);
}

TEST_CASE("a durable actor that is none of a keyed group does not start") {
  stage s;
  s.tree.emplace(s.run.system(), "site", [](coppice::children& all) { all.add<one>("one"); });
  s.run.run_until_idle();
  REQUIRE(s.tree->ended());
  CHECK(s.tree->ended()->text().find("add it with children::keyed") != std::string::npos);
}

TEST_CASE("an actor that has ended itself leaves room for others") {
  class leaver : public coppice::actor<knock> {
   public:
    seen on(const knock&) {
      stop();
      return {path(), 1};
    }
  };
  stage s;
  coppice::ref<knock> doors;
  s.plant([&](coppice::children& all) {
    doors = all.keyed<leaver>(
        {.id = "doors", .child = {.restart = coppice::restart::transient}, .capacity = 3});
  });
  for (int i = 0; i < 10; ++i) {
    CAPTURE(i);
    CHECK(s.run.ask(doors, knock{std::to_string(i % 5)}));
  }
}

TEST_CASE("a burst of new keys finds room as long as anybody is idle") {
  street s{{.id = "doors", .capacity = 300}};
  for (int i = 0; i < 300; ++i) s.knocked(std::to_string(i));
  std::vector<coppice::testing::executor::question<knock>> burst;
  for (int i = 300; i < 500; ++i)
    burst.push_back(s.run.begin_ask(s.doors, knock{std::to_string(i)}));
  REQUIRE(s.until([&] { return burst.back().answered(); }));
  for (auto& each : burst) CHECK(each.take());
  CHECK(s.open == 300);
}

TEST_CASE("the timers of an actor go with it, and come back with the next event") {
  static int ticks;
  ticks = 0;
  class clock : public coppice::actor<knock, tick> {
   public:
    void started() { send_every(100ms, tick{}); }
    seen on(const knock&) { return {path(), 1}; }
    void on(const tick&) { ++ticks; }
  };
  stage s;
  coppice::ref<knock> clocks;
  // Between two ticks, because an actor that has a tick in its mailbox is not idle.
  s.plant([&](coppice::children& all) {
    clocks = all.keyed<clock>({.id = "clocks", .passivate_after = 1050ms});
  });
  CHECK(s.run.ask(clocks, knock{"1"}));
  s.run.advance(5s);
  const int first = ticks;
  CHECK(first >= 9);
  CHECK(first <= 11);
  s.run.advance(5s);
  CHECK(ticks == first);
  CHECK(s.run.ask(clocks, knock{"1"}));
  s.run.advance(500ms);
  CHECK(ticks > first);
}
