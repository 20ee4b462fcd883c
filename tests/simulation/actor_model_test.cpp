// SPDX-License-Identifier: BSD-3-Clause
// Owned children, reply sets, delegation and postponing, together with the features of a cluster.
#include "three_trees.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reply_set.hpp>
#include <coppice/actors/testing/responder.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/process/isolated.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <algorithm>
#include <functional>
#include <string>
#include <vector>

using namespace simulated_trees;

namespace {

struct finding {
  std::string text{};
  std::int64_t left_ms = 0;
};
struct inquiry {
  static constexpr std::string_view name = "model.inquiry";
  std::string room = "hall", what = "a";
  static constexpr auto key = &inquiry::room;
  using reply = finding;
};
struct shutter {
  static constexpr std::string_view name = "model.shutter";
  std::string room = "hall";
  bool is_closed = true;
  static constexpr auto key = &shutter::room;
  using reply = done;
};

/// What the children of one process have done.
struct sightings {
  int alive = 0;
  std::int64_t left_ms = 0;
  std::function<void()> crash;
  ref<inquiry> told_at_stop;
  ref<shutter> own_group;
  bool crashes_at_start = false;
  errc outcome_at_stop{};
};

struct lamp : actor<inquiry> {
  explicit lamp(sightings* to) : seen(*to) {
    ++seen.alive;
    if (std::exchange(seen.crashes_at_start, false)) seen.crash();
  }
  ~lamp() { --seen.alive; }
  task<finding> on(const inquiry& q) {
    if (q.room.starts_with("poison")) seen.crash();
    if (q.room == "slow") {
      auto working = pause(400ms);
      co_await working;
      auto asked = ask(seen.own_group, shutter{"slow", false}, 1min);
      const auto reply = co_await asked;
      reply.value();
    }
    co_return finding{path(), seen.left_ms = time_left(*this, 1h).count()};
  }
  task<> stopping(const exit_reason&) {
    auto asked = ask(std::exchange(seen.told_at_stop, {}), inquiry{}, 1min);
    const auto reply = co_await asked;
    seen.outcome_at_stop = reply ? errc{} : reply.error().code();
  }
  sightings& seen;
};

struct chamber : actor<inquiry, shutter> {
  explicit chamber(sightings* to) : seen(to) {}
  void on(const inquiry& q, reply_slot<finding> slot) {
    auto child = find_child<lamp>(*this, q.what);
    if (!child) child = spawn_child<lamp>(*this, {.id = q.what}, seen).value();
    delegate(*this, child, inquiry{q.room}, std::move(slot));
  }
  done on(const shutter& s) {
    postpone<inquiry>(*this, s.is_closed);
    return {};
  }
  sightings* seen;
};

struct passage : actor<inquiry> {
  explicit passage(ref<inquiry> target) : to(std::move(target)) {}
  void on(const inquiry& q, reply_slot<finding> slot) { delegate(*this, to, q, std::move(slot)); }
  ref<inquiry> to;
};

struct model_refs {
  ref<inquiry, shutter> plain, rooms, only;
  ref<inquiry> front, loop;
};

struct building_sightings {
  std::array<sightings, 3> seen;
  int crashes = 0;
};
struct building : building_sightings, three_trees<model_refs> {
  building()
      : three_trees{{}, true, [this](children& top, model_refs& own, std::size_t node) {
                      seen.at(node).crash = [this, node] {
                        ++crashes;
                        run.segfault(node);
                        run.after(300ms, [this, node] { run.start(node); });
                      };
                      own.plain = top.add<chamber>("plain", &seen.at(node));
                      own.rooms = top.keyed<chamber>({.id = "rooms", .passivate_after = 1s},
                                                     &seen.at(node));
                      own.only = top.singleton<chamber>("only", &seen.at(node));
                      own.loop = top.add<passage>(
                          "loop", run[node]
                                      .cluster()
                                      .at<inquiry>(node == 0 ? "beta:/app/loop" : "alpha:/app/loop")
                                      .value());
                      own.front = top.add<passage>(
                          "front", run[node].cluster().at<inquiry>("gamma:/app/plain").value());
                    }} {
    start();
  }
  std::size_t node_with_child() const {
    return static_cast<std::size_t>(std::ranges::find(seen, 1, &sightings::alive) - seen.begin());
  }
};

// ---- durable and isolated actors, and queues ----------------------------------------------------

struct tally {
  int count = 0;
};
struct collector : durable<tally, inquiry, shutter> {
  explicit collector(ref<inquiry> from) : source(std::move(from)) {}
  done on(const shutter&) {
    ++change().count;
    return {};
  }
  task<finding> on(const inquiry& q) {
    reply_set<finding> replies{*this, 1};
    for (int i = 0; i < 2; ++i) replies.ask(source, q, time_left(*this, 1h));
    auto waiting = replies.all();
    const auto all = co_await waiting;
    co_return finding{all.at(0)->text + all.at(1)->text, time_left(*this, 1h).count()};
  }
  ref<inquiry> source;
};

struct chore {
  static constexpr std::string_view name = "model.chore";
  using reply = done;
};
struct chore_relay : actor<chore> {
  chore_relay(ref<chore> target, std::int64_t* left) : to(std::move(target)), left_ms(*left) {}
  void on(const chore& c, reply_slot<done> slot) {
    left_ms = time_left(*this, 1h).count();
    if (to) delegate(*this, to, c, std::move(slot));
    else slot.answer(done{});
  }
  ref<chore> to;
  std::int64_t& left_ms;
};

struct hermit : actor<inquiry, chore> {
  explicit hermit(ref<inquiry> other) : peer(std::move(other)) {}
  void on(const inquiry& q, reply_slot<finding> slot) {
    if (q.what == "spawn") return slot.answer(spawn_child<passage>(*this, {}, peer).error());
    if (q.what == "postpone") postpone<inquiry>(*this, true);
    delegate(*this, peer, q, std::move(slot));
  }
  task<done> on(const chore&) {
    reply_set<finding> replies{*this};
    replies.ask(peer, inquiry{}, time_left(*this, 1h));
    replies.callback(1s)(finding{});
    auto waiting = replies.all();
    const auto all = co_await waiting;
    for (const auto& each : all) each.value();
    co_return done{};
  }
  ref<inquiry> peer;
};

struct busy_hermit : actor<interleaved<chore>, shutter> {
  task<done> on(const chore&) {
    auto working = pause(1s);
    co_await working;
    co_return done{};
  }
  done on(const shutter&) { return {}; }
};

struct one_process {
  void plant(const children::builder& build) {
    store.connect(run);
    tree.emplace(run.system(), "app", build);
    run.advance(1s);
    REQUIRE(tree->up());
  }
  sightings seen;
  testing::memory_store store;
  testing::executor run;
  std::optional<supervised_tree> tree;
};

}  // namespace

TEST_CASE("a request is delegated across nodes with its deadline, and a child is found by path") {
  building b;
  const finding found = b.ask(0, b.at[0].front, inquiry{}).value();
  CHECK(found.text == "/app/plain/a");
  CHECK(std::abs(found.left_ms - 10'000) < 100);
  CHECK(b.ask(1, b.run[1].cluster().at<inquiry>("gamma:/app/plain/a").value(), inquiry{}));
  CHECK_FALSE(b.ask(1, b.run[1].cluster().at<inquiry>("gamma:/app/plain/b").value(), inquiry{}));
}

TEST_CASE("a loop of delegations between nodes ends") {
  building b;
  auto asked = b.run[0].run().begin_ask(b.at[0].loop, inquiry{}, 100ms);
  b.run.advance(5s);
  CHECK(detail_ref::get(b.at[1].loop)->handled() > 1);
  CHECK(detail_ref::get(b.at[1].loop)->handled() <= 51);
}

TEST_CASE("a path leads to a child's successor once a request has found the child gone") {
  building b;
  const auto by_path = [&] { return b.run[1].cluster().at<inquiry>("gamma:/app/plain/a").value(); };
  REQUIRE(b.ask(2, b.at[2].plain, inquiry{}));
  const ref<inquiry> old = by_path();
  REQUIRE(b.ask(1, old, inquiry{}));
  outside{b.run[2].system()}.exit(b.at[2].plain, exit_reason::kill());
  REQUIRE(b.ask(2, b.at[2].plain, inquiry{}));
  CHECK(b.ask(1, old, inquiry{}).error().code() == errc::gone);
  b.run.advance(100ms);
  CHECK(b.ask(1, by_path(), inquiry{}));
  CHECK(b.ask(1, old, inquiry{}));
}

TEST_CASE("a drain waits for the requests that a parent has delegated to its child") {
  for (const auto group : {&model_refs::rooms, &model_refs::only}) {
    building b;
    for (std::size_t node = 0; node < 3; ++node) b.seen.at(node).own_group = b.at.at(node).*group;
    REQUIRE(b.ask(0, b.at[0].*group, inquiry{"slow"}));
    const std::size_t owner = b.node_with_child(), other = (owner + 1) % 3;
    std::vector<testing::executor::question<inquiry>> all;
    while (all.size() < 20) all.push_back(b.begin(other, b.at.at(other).*group, inquiry{"slow"}));
    b.run.advance(20ms);
    b.drain(owner);
    b.run.advance(10s);
    CHECK(std::ranges::all_of(all, [](auto& asked) { return asked.take().has_value(); }));
    CHECK(b.seen.at(owner).alive == 0);
  }
}

TEST_CASE_FIXTURE(one_process,
                  "a child that asks its evicted parent through the group gets cycle") {
  ref<inquiry> rooms;
  plant([&](children& top) { rooms = top.keyed<chamber>({.id = "rooms", .capacity = 1}, &seen); });
  REQUIRE(run.ask(rooms, inquiry{}));
  seen.told_at_stop = rooms;
  REQUIRE(run.ask(rooms, inquiry{"attic"}));
  CHECK(seen.outcome_at_stop == errc::cycle);
}

TEST_CASE("the quarantine of a type spares the owner and its established children") {
  building b;
  REQUIRE(b.ask(1, b.at[1].plain, inquiry{"hall", "old"}));
  for (int i = 0; i < 5; ++i, b.run.advance(3s))
    b.send(0, b.at[0].plain, inquiry{"poison " + std::to_string(i), std::to_string(i)});
  REQUIRE(b.crashes == 5);
  CHECK(b.ask(1, b.at[1].plain, inquiry{"hall", "old"}));
  CHECK_FALSE(b.ask(1, b.at[1].plain, inquiry{"hall", "new"}));
}

TEST_CASE("a child's start that has crashed a node quarantines the start of its owner's key") {
  building b;
  REQUIRE(b.ask(0, b.at[0].rooms, inquiry{}));
  const std::size_t owner = b.node_with_child(), other = (owner + 1) % 3;
  b.seen.at(owner).crashes_at_start = true;
  b.send(other, b.at.at(other).rooms, inquiry{"hall", "b"});
  b.run.advance(2s);
  REQUIRE(b.crashes == 1);
  CHECK(b.ask(other, b.at.at(other).rooms, inquiry{}).error().code() == errc::quarantined);
}

TEST_CASE("children keep a keyed parent from passivation, but end when it moves") {
  building b;
  REQUIRE(b.ask(0, b.at[0].rooms, inquiry{}));
  b.run.advance(5s);
  const std::size_t owner = b.node_with_child(), other = (owner + 1) % 3;
  REQUIRE(owner < 3);
  b.drain(owner);
  b.run.advance(2s);
  CHECK(b.seen.at(owner).alive == 0);
  CHECK(b.ask(other, b.at[other].rooms, inquiry{}));
}

TEST_CASE("postponed messages keep a keyed actor from passivation") {
  building b;
  REQUIRE(b.ask(0, b.at[0].rooms, shutter{}));
  auto postponed = b.begin(0, b.at[0].rooms, inquiry{});
  b.run.advance(5s);
  CHECK_FALSE(postponed.answered());
  REQUIRE(b.ask(0, b.at[0].rooms, shutter{.is_closed = false}));
  b.run.advance(100ms);
  CHECK(postponed.take());
}

TEST_CASE("a message that has crashed a node in an owned child is quarantined for its siblings") {
  building b;
  b.send(0, b.at[0].plain, inquiry{"poison", "first"});
  b.run.advance(1s);
  REQUIRE(b.crashes == 1);
  CHECK(b.ask(1, b.at[1].plain, inquiry{"poison", "second"}).error().code() == errc::quarantined);
  CHECK(b.ask(1, b.at[1].plain, inquiry{"hall", "second"}));
  CHECK(b.crashes == 1);
}

TEST_CASE_FIXTURE(one_process, "the reply set of a durable actor waits for earlier commits") {
  testing::responder<inquiry> source{run.system()};
  ref<inquiry, shutter> collectors;
  plant([&](children& top) { collectors = top.keyed<collector>("collectors", source.address()); });
  REQUIRE(run.ask(collectors, shutter{}));
  store.outage(true);
  run.send(collectors, shutter{});
  auto asked = run.begin_ask(collectors, inquiry{}, 1min);
  run.advance(1s);
  CHECK_FALSE(source.next());
  store.outage(false);
  for (const char* const text : {"a", "b"}) {
    run.advance(5s);
    source.next().value().slot.answer(finding{text});
  }
  run.advance(1s);
  const finding got = asked.take().value();
  CHECK(got.text == "ab");
  CHECK(got.left_ms == 49'000);
}

TEST_CASE_FIXTURE(one_process, "a delegated delivery has the deadline of its attempt") {
  std::int64_t in_consumer = 0, in_target = 0;
  ref<chore> chores;
  plant([&](children& top) {
    const auto target = top.add<chore_relay>("target", ref<chore>{}, &in_target);
    chores = top.queue<chore>({.id = "chores", .attempt_timeout = 3s},
                              top.add<chore_relay>("consumer", target, &in_consumer));
  });
  REQUIRE(run.ask(chores, chore{}));
  run.advance(1s);
  CHECK(in_consumer == 3'000);
  CHECK(std::exchange(in_target, 0) == 3'000);
  run.advance(1min);
  CHECK(in_target == 0);  // it was acknowledged
}

TEST_CASE_FIXTURE(one_process,
                  "an isolated actor has reply sets and time_left, and refuses the rest") {
  ref<inquiry, chore> hermits;
  ref<chore> chores;
  plant([&](children& top) {
    hermits = top.isolated<hermit>({.id = "hermits"}, {}, top.add<lamp>("lamp", &seen));
    chores = top.queue<chore>({.id = "chores", .attempt_timeout = 3s}, hermits);
  });
  CHECK(run.ask(hermits, chore{}, 2s));
  CHECK(seen.left_ms == 2'000);
  REQUIRE(run.ask(chores, chore{}));
  run.advance(1s);
  CHECK(seen.left_ms == 3'000);
  CHECK(run.ask(hermits, inquiry{.what = "spawn"}).error().code() == errc::invalid);
  CHECK(run.ask(hermits, inquiry{.what = "delegate"}).error().code() == errc::invalid);
  CHECK(run.ask(hermits, inquiry{.what = "postpone"}).error().code() == errc::crashed);
}

TEST_CASE_FIXTURE(one_process, "a starved message of an isolated actor is reported") {
  ref<chore, shutter> hermits;
  plant([&](children& top) { hermits = top.isolated<busy_hermit>({.id = "hermits"}, {}); });
  for (int i = 0; i < 30; ++i, run.advance(500ms)) {
    run.begin_ask(hermits, chore{});
    if (i == 1) run.send(hermits, shutter{});
  }
  CHECK(std::ranges::count_if(run.logged(), [](const std::string& record) {
          return record.find("reentrant_actor") != std::string::npos;
        }) == 1);
}
