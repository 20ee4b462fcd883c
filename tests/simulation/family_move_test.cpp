// SPDX-License-Identifier: BSD-3-Clause
// Groups treat a parent and its descendants as one unit of work, and postponed messages as waiting.
#include "three_trees.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reentrant.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <algorithm>
#include <vector>

using namespace simulated_trees;
using millis = std::chrono::milliseconds;

namespace {

/// What the child does besides its jobs.
enum class habit : std::uint8_t {
  none,
  self_loop,
  eager_loop,
  long_poll,
  endless_handler,
  spawner,
  ticks
};

struct chore {
  static constexpr std::string_view name = "family.chore";
  std::string id = "a";
  int takes_ms = 100;
  static constexpr auto key = &chore::id;
  using reply = done;
};
struct location {
  std::uint32_t node = 0;
};
struct locate {
  static constexpr std::string_view name = "family.locate";
  std::string id = "a";
  static constexpr auto key = &locate::id;
  using reply = location;
};
struct lock_door {
  static constexpr std::string_view name = "family.lock_door";
  std::string id = "a";
  bool is_locked = true;
  static constexpr auto key = &lock_door::id;
  using reply = done;
};
struct again {};
struct never {
  using reply = done;
};

struct setup {
  int* finished;
  habit also = habit::none;
  int stages = 1;  ///< a chore passes through this many generations
  bool delegates = false;
  std::uint32_t node = 0;
};

class silent : public actor<never> {
 public:
  void on(const never&, reply_slot<done> slot) { slot_.emplace(std::move(slot)); }

 private:
  std::optional<reply_slot<done>> slot_;
};

class stage : public actor<chore, again> {
 public:
  explicit stage(setup how) : how_(how) {
    if (--how.stages > 0) next_ = spawn_child<stage>(*this, {}, how).value();
    if (how.also == habit::ticks) send_every(100ms, again{});
    else if (how.also != habit::none) send(self(), again{});
  }
  task<done> on(const chore& x) {
    auto working = pause(millis{next_ ? x.takes_ms / 2 : x.takes_ms});
    co_await working;
    if (next_) send(next_, x);
    else ++*how_.finished;
    co_return done{};
  }
  task<> on(const again&) {
    if (how_.also == habit::ticks) co_return;
    if (how_.also == habit::long_poll) {
      ask(spawn_child<silent>(*this, {}).value(), never{}, 24h).then([](const result<done>&) {});
      co_return;
    }
    if (how_.also == habit::eager_loop) send(self(), again{});
    do {
      auto waiting = pause(1s);
      co_await waiting;
    } while (how_.also == habit::endless_handler);
    if (how_.also == habit::self_loop) send(self(), again{});
    if (how_.also == habit::spawner) stop();
  }

 private:
  const setup how_;
  ref<chore> next_;
};

/// Answers a chore at once, unless it delegates it.
class parent : public actor<chore, locate, ended> {
 public:
  explicit parent(setup how) : how_(how) { on(ended{}); }
  void on(const chore& x, reply_slot<done> slot) {
    if (how_.delegates) return delegate(*this, child_, x, std::move(slot));
    send(child_, x);
    slot.answer(done{});
  }
  location on(const locate&) const { return {how_.node}; }
  void on(const ended&) {
    child_ = spawn_child<stage>(*this, {}, how_).value();
    if (how_.also == habit::spawner) watch(child_);
  }

 private:
  const setup how_;
  ref<chore> child_;
};

/// Does its chores itself.
class worker : public actor<chore, locate> {
 public:
  explicit worker(setup how) : how_(how) {}
  task<done> on(const chore& x) {
    auto working = pause(millis{x.takes_ms});
    co_await working;
    ++*how_.finished;
    co_return done{};
  }
  location on(const locate&) const { return {how_.node}; }

 private:
  const setup how_;
};

/// Its chores last until it is asked to stop.
class watchman : public actor<chore, locate> {
 public:
  explicit watchman(setup how) : node_(how.node) {}
  task<done> on(const chore&) {
    while (!stop_token().stop_requested()) {
      auto waiting = pause(100ms);
      co_await waiting;
    }
    co_return done{};
  }
  location on(const locate&) const { return {node_}; }

 private:
  const std::uint32_t node_;
};

class door : public actor<chore, locate, lock_door> {
 public:
  explicit door(setup how) : how_(how) {}
  done on(const chore&) { return ++*how_.finished, done{}; }
  location on(const locate&) const { return {how_.node}; }
  done on(const lock_door& x) {
    postpone<chore>(*this, x.is_locked);
    return {};
  }

 private:
  const setup how_;
};

template <class Actor>
struct groups_of : three_trees<ref<chore, locate>> {
  enum kind : std::uint8_t { keyed, singleton };

  explicit groups_of(setup how, kind of = keyed)
      : three_trees{{}, true, [this, how, of](children& top, auto& into, std::size_t node) {
                      setup own = how;
                      own.node = static_cast<std::uint32_t>(node);
                      into = add_group(top, own, of);
                    }} {
    start();
    run.advance(3s);
    host = ask(0, at[0], locate{}).value().node;
    other = (host + 1) % 3;
  }
  ref<chore, locate> add_group(children& top, const setup& how, kind of) {
    if (of == singleton) return top.singleton<Actor>("all", how);
    const auto made = top.keyed<Actor>("all", how);
    if constexpr (std::is_same_v<Actor, door>) locks.at(how.node) = made;
    return made;
  }
  void begin_drain() { run.drain(host); }
  /// Drains the host, and returns how long the key has stayed there.
  millis move(millis limit = 10min) {
    const auto begin = run.now();
    const detail::actor_counts& counts = detail::core_of(run[host].system()).totals;
    begin_drain();
    run.advance_until([&counts] { return counts.actors() == 0; }, limit);
    return std::chrono::duration_cast<millis>(run.now() - begin);
  }

  std::array<ref<lock_door>, 3> locks;
  std::size_t host = 0, other = 0;
};

}  // namespace

TEST_CASE("a key moves once its descendants have finished what it had accepted") {
  int finished = 0, stages = 1;
  SUBCASE("a child") {}
  SUBCASE("three generations") { stages = 3; }
  groups_of<parent> c{{.finished = &finished, .stages = stages}};
  for (int i = 0; i < 200; ++i) c.send(c.other, c.at[c.other], chore{});
  c.run.advance(100ms);
  CHECK(c.move() < 22s);
  CHECK(finished == 200);
}

TEST_CASE("a child's long job is accepted work, and so is a delegated request") {
  int finished = 0;
  bool delegates = false;
  SUBCASE("one-way") {}
  SUBCASE("delegated") { delegates = true; }
  groups_of<parent> c{{.finished = &finished, .delegates = delegates}};
  const int takes_ms = delegates ? 400'000 : 200'000;
  std::optional<testing::executor::question<chore>> asked;
  c.run.run_on(c.other, [&](testing::simulated_node& n) {
    asked = n.run().begin_ask(c.at[c.other], chore{"a", takes_ms}, 10min);
  });
  c.run.advance(100ms);
  c.move();
  CHECK(finished == 1);
  c.run.advance(100ms);
  CHECK(asked.value().take());
}

TEST_CASE("requests that a moving parent answers meanwhile are finished by its child") {
  int finished = 0;
  groups_of<parent> c{{.finished = &finished}};
  for (int i = 0; i < 100; ++i) c.send(c.other, c.at[c.other], chore{});
  c.run.advance(100ms);
  c.begin_drain();
  std::vector<testing::executor::question<chore>> asked;
  for (int i = 0; i < 1'000; ++i, c.run.advance(100ms))
    c.run.run_on(c.other, [&](testing::simulated_node& n) {
      asked.push_back(n.run().begin_ask(c.at[c.other], chore{}, 60s));
    });
  c.run.advance(60s);
  for (auto& each : asked) REQUIRE(each.take());
  CHECK(finished == 1'100);
  CHECK(c.ask(c.other, c.at[c.other], locate{}).value().node != c.host);
}

TEST_CASE("a child that never rests keeps its parent, but a child's periodic timer does not") {
  int finished = 0;
  const auto time_to_move = [&finished](habit also) {
    return groups_of<parent>{{.finished = &finished, .also = also}}.move(2min);
  };
  for (const habit also : {habit::none, habit::ticks}) CHECK(time_to_move(also) < 200ms);
  for (const habit also :
       {habit::self_loop, habit::spawner, habit::long_poll, habit::endless_handler})
    CHECK(time_to_move(also) >= 2min);
}

TEST_CASE("a move follows one message through a long pipeline of descendants") {
  int finished = 0;
  groups_of<parent> c{{.finished = &finished, .stages = 13}};
  c.send(c.other, c.at[c.other], chore{"a", 7'000});
  c.run.advance(100ms);
  c.move();
  CHECK(finished == 1);
}

TEST_CASE("a singleton's children get its shutdown time for their mailboxes") {
  int finished = 0;
  using groups = groups_of<parent>;
  groups c{{.finished = &finished, .stages = 2}, groups::singleton};
  for (int i = 0; i < 30; ++i) c.send(c.other, c.at[c.other], chore{});
  c.run.advance(100ms);
  CHECK(c.move() < 4s);
  CHECK(finished == 30);
  CHECK(groups{{.finished = &finished, .also = habit::long_poll}, groups::singleton}.move() < 11s);
  CHECK(groups{{.finished = &finished, .also = habit::eager_loop}, groups::singleton}.move() < 11s);
}

TEST_CASE("a drained singleton waits for the requests that it has delegated") {
  int finished = 0;
  using groups = groups_of<parent>;
  groups c{{.finished = &finished, .delegates = true}, groups::singleton};
  std::vector<testing::executor::question<chore>> asked;
  c.run.run_on(c.other, [&](testing::simulated_node& n) {
    for (int i = 0; i < 300; ++i) asked.push_back(n.run().begin_ask(c.at[c.other], chore{}, 1min));
  });
  c.run.advance(100ms);
  CHECK(c.move() < 35s);
  c.run.advance(100ms);
  for (auto& each : asked) REQUIRE(each.take());
}

TEST_CASE("a drained singleton's handler can end at its stop token, and reply") {
  int finished = 0;
  using groups = groups_of<watchman>;
  groups c{{.finished = &finished}, groups::singleton};
  std::optional<testing::executor::question<chore>> asked;
  c.run.run_on(c.other, [&](testing::simulated_node& n) {
    asked = n.run().begin_ask(c.at[c.other], chore{}, 1h);
  });
  c.run.advance(100ms);
  CHECK(c.move() < 6s);
  c.run.advance(100ms);
  CHECK(asked.value().take());
}

TEST_CASE("the timer of a singleton's child does not hide that child's last message") {
  int finished = 0;
  using groups = groups_of<parent>;
  groups c{{.finished = &finished, .also = habit::ticks}, groups::singleton};
  for (int i = 0; i < 3; ++i, c.run.advance(200ms))
    c.send(c.other, c.at[c.other], chore{"a", 1'500});
  c.move();
  CHECK(finished == 3);
}

TEST_CASE("postponed messages follow a key whose node stops") {
  int finished = 0;
  groups_of<door> c{{.finished = &finished}};
  REQUIRE(c.ask(c.host, c.locks.at(c.host), lock_door{}));
  c.send(c.host, c.at[c.host], chore{});
  auto remote = c.begin(c.other, c.at[c.other], chore{});
  c.run.advance(100ms);
  c.run.shut_down(c.host, 4s);
  c.run.advance(3s);
  CHECK(finished == 2);
  CHECK(remote.take());
}

// ---- one node -----------------------------------------------------------------------------------

namespace {

struct one_node {
  explicit one_node(const children::builder& build) : tree{run.system(), "app", build} {
    run.advance(1ms);
  }
  testing::executor run;
  supervised_tree tree;
};

class clerk : public actor<chore> {
 public:
  explicit clerk(setup how) : child_(spawn_child<stage>(*this, {}, how).value()) {}
  task<done> on(const chore& x) {
    auto checking = pause(50ms);
    co_await checking;
    send(child_, x);
    co_return done{};
  }

 private:
  const ref<chore> child_;
};

}  // namespace

TEST_CASE("a shrinking pool waits for the children of its replicas") {
  int finished = 0;
  habit also = habit::none;
  SUBCASE("that only have their jobs") {}
  SUBCASE("that have a periodic timer") { also = habit::ticks; }
  ref<chore> pool;
  one_node n{[&](children& top) {
    pool = top.replicas<clerk>({.id = "pool", .max_in_flight = 1, .max_replicas = 4},
                               setup{.finished = &finished, .also = also});
  }};
  for (int i = 0; i < 800; ++i) n.run.begin_ask(pool, chore{"a", 1'000}, 1h);
  n.run.advance(15s);
  CHECK(detail::core_of(n.run.system()).totals.actors() == 8);
  n.run.advance(30min);
  CHECK(finished == 800);
  CHECK(detail::core_of(n.run.system()).totals.actors() == 2);
}

TEST_CASE("a full group evicts no parent whose child has work") {
  int finished = 0;
  habit also = habit::none;
  SUBCASE("the child finishes") {}
  SUBCASE("the child never rests") { also = habit::self_loop; }
  ref<chore, locate> all;
  one_node n{[&](children& top) {
    all = top.keyed<parent>({.id = "all", .capacity = 1}, setup{&finished, also});
  }};
  for (int i = 0; i < 100; ++i) n.run.send(all, chore{"a"});
  n.run.advance(1s);
  const auto refused = n.run.ask(all, locate{"b"});
  REQUIRE_FALSE(refused);
  CHECK(refused.error().message().find("stop their children") != std::string::npos);
  n.run.advance(2h);
  CHECK(finished == 100);
  CHECK(n.run.ask(all, locate{"b"}).has_value() == (also == habit::none));
}

TEST_CASE("postponed one-way messages keep an unused actor") {
  int finished = 0;
  ref<chore, locate, lock_door> all;
  one_node n{[&](children& top) {
    all = top.keyed<door>({.id = "all", .capacity = 2}, setup{&finished});
  }};
  n.run.send(all, lock_door{});
  n.run.send(all, chore{});
  n.run.advance(2h);
  SUBCASE("the group has room") {}
  SUBCASE("the group can evict another actor") {
    for (const char* key : {"b", "c", "d"}) {
      CHECK(n.run.ask(all, locate{key}));
      n.run.advance(1s);
    }
  }
  CHECK(n.run.ask(all, lock_door{.is_locked = false}));
  n.run.advance(1s);
  CHECK(finished == 1);
}

namespace {

/// Needs 14 s to flush.
class writer : public actor<chore, locate> {
 public:
  writer(int* flushed, std::uint32_t node) : flushed_(*flushed), node_(node) {}
  task<done> on(const chore& x) {
    auto working = pause(millis{x.takes_ms});
    co_await working;
    co_return done{};
  }
  location on(const locate&) const { return {node_}; }
  task<> stopping(const exit_reason&) {
    auto flushing = pause(14s);
    co_await flushing;
    ++flushed_;
  }

 private:
  int& flushed_;
  const std::uint32_t node_;
};

}  // namespace

TEST_CASE("a full group takes a new key while its actors are being passivated") {
  int flushed = 0;
  ref<chore, locate> all;
  one_node n{[&](children& top) {
    all = top.keyed<writer>({.id = "all", .passivate_after = 1s, .capacity = 1}, &flushed, 0U);
  }};
  REQUIRE(n.run.ask(all, locate{"a"}));
  n.run.advance(2s);
  CHECK(n.run.ask(all, locate{"b"}));
}

TEST_CASE("a stopping node's backlog leaves its groups their shutdown time") {
  bool is_singleton = false, is_backlog_elsewhere = false;
  SUBCASE("replicas") {}
  SUBCASE("a singleton") { is_singleton = true; }
  SUBCASE("the backlog of a group that stops earlier") { is_backlog_elsewhere = true; }
  millis deadline = 50s;
  SUBCASE("a deadline that the shutdown time only just fits into") { deadline = 38s; }
  struct both {
    ref<chore, locate> writers, workers;
  };
  int flushed = 0, finished = 0;
  three_trees<both> c{
      {}, true, [&](children& top, both& own, std::size_t i) {
        const auto node = static_cast<std::uint32_t>(i);
        const group_options spec{.id = "writers", .child = {.shutdown = 15s}};
        if (is_singleton)
          own.writers =
              top.singleton<writer>({.id = "writers", .child = {.shutdown = 15s}}, &flushed, node);
        else own.writers = top.replicas<writer>(spec, &flushed, node);
        own.workers = top.replicas<worker>(
            group_options{.id = "workers", .child = {.shutdown = 10s}}, setup{&finished});
      }};
  c.start();
  c.run.advance(2s);
  const std::size_t host = c.ask(0, c.at[0].writers, locate{}).value().node;
  for (int i = 0; i < 600; ++i)
    c.send(host, is_backlog_elsewhere ? c.at.at(host).workers : c.at.at(host).writers, chore{});
  c.run.advance(100ms);
  c.run.shut_down(host, deadline);
  REQUIRE(c.run.advance_until([&] { return !c.run[host].running(); }, 60s));
  CHECK(flushed == 1);
}

TEST_CASE("the shutdown time of an actor without `stopping` costs a stopping group no backlog") {
  int finished = 0;
  three_trees<ref<chore, locate>> c{
      {}, true, [&](children& top, ref<chore, locate>& own, std::size_t) {
        top.add<worker>({.id = "idle", .shutdown = infinity}, setup{&finished});
        own = top.replicas<worker>(group_options{.id = "workers"}, setup{&finished});
      }};
  c.start();
  c.run.advance(2s);
  for (int i = 0; i < 40; ++i) c.send(0, c.at[0], chore{});
  c.run.advance(10ms);
  c.run.shut_down(0, 25s);
  REQUIRE(c.run.advance_until([&] { return !c.run[0].running(); }, 30s));
  CHECK(finished == 40);
}

TEST_CASE("a full group evicts an idle actor from behind hundreds with postponed messages") {
  constexpr int waiting = 300;
  int finished = 0;
  ref<chore, locate, lock_door> all;
  one_node n{[&](children& top) {
    all = top.keyed<door>({.id = "all", .capacity = waiting + 1}, setup{&finished});
  }};
  for (int i = 0; i < waiting; ++i) {
    n.run.send(all, lock_door{std::to_string(i)});
    n.run.send(all, chore{std::to_string(i)});
  }
  SUBCASE("for a moment") { n.run.advance(1s); }
  SUBCASE("for hours") { n.run.advance(2h); }
  for (int i = 0; i < 20; ++i) REQUIRE(n.run.ask(all, locate{"new " + std::to_string(i)}));
  for (int i = 0; i < waiting; ++i) n.run.send(all, lock_door{std::to_string(i), false});
  n.run.advance(1s);
  CHECK(finished == waiting);
}
