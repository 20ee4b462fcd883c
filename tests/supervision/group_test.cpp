// SPDX-License-Identifier: BSD-3-Clause
// Several actors behind one address: `children::replicas`.
#include "stage.hpp"

#include <doctest/doctest.h>

#include <coppice/actors/outside.hpp>

#include <set>
#include <thread>

using namespace coppice;
using namespace stage;

namespace {

struct name_of {
  std::string path;
};
/// Takes so long to answer who has worked on it.
struct work {
  milliseconds time{0};
  using reply = name_of;
};
struct note {
  int number;
};
struct notice_all {
  static constexpr bool to_all = true;
  int number;
};
/// What copies do, and what the test asks them to do.
struct sheet {
  diary log;
  std::set<std::string> broken;  ///< copies that cannot start
};

class copy_ : public actor<work, note, notice_all, act> {
 public:
  explicit copy_(sheet* s) : sheet_(s) {
    if (s->broken.contains(id())) throw std::runtime_error("no disk");
  }
  task<name_of> on(const work& w) {
    sheet_->log.add(id() + " begins");
    if (w.time > 0ms) {
      auto working = pause(w.time);
      co_await working;
    }
    co_return name_of{id()};
  }
  void on(const note& n) { sheet_->log.add(id() + " notes " + std::to_string(n.number)); }
  void on(const notice_all& n) { sheet_->log.add(id() + " hears " + std::to_string(n.number)); }
  void on(const act&) { throw std::runtime_error("boom"); }

 private:
  std::string id() const {
    const std::string all = path();
    return all.substr(all.rfind('/') + 1);
  }
  sheet* sheet_;
};

/// A tree with one group, `/shop/pool`.
struct pool : world {
  explicit pool(group_options spec, std::uint64_t seed = 1) : world(seed) {
    spec.id = "pool";
    open([this, spec](children& s) { all = s.replicas<copy_>(spec, &paper); });
  }
  auto begin(milliseconds time = 0ms, milliseconds deadline = 10s) {
    auto asked = run.begin_ask(all, work{time}, deadline);
    run.run_until_idle();
    return asked;
  }
  static std::string said(testing::executor::question<work>& q) {
    if (!q.answered()) return "no answer";
    const auto r = q.take();
    return r ? r->path : std::string{name(r.error().code())};
  }
  supervisor_ref group() { return *supervisor_at(all); }
  copy_::address copy(const std::string& id) {
    return detail_ref::make<copy_::address>(
        detail_ref::get(run.ask(group(), which_child{id})->address));
  }
  std::string states() { return world::states(group()); }

  sheet paper;
  copy_::address all;
};

/// Notes its constructor in `paper`, and needs 2 s for each of `started()` and `stopping`.
class slow_replica : public actor<note> {
 public:
  slow_replica(sheet* paper, std::atomic<int>* alive) : sheet_(paper), alive_(alive) {
    sheet_->log.add(id_);
    if (sheet_->broken.contains(id_)) throw std::runtime_error("no disk");
    ++*alive_;
  }
  ~slow_replica() { --*alive_; }
  task<> started() {
    auto connecting = pause(sheet_->broken.contains(id_ + " hangs") ? 1h : 2s);
    co_await connecting;
    if (sheet_->broken.contains(id_ + " is refused")) throw std::runtime_error("refused");
  }
  task<> stopping(const exit_reason&) {
    auto flushing = pause(sheet_->broken.contains(id_ + " cannot flush") ? 1h : 2s);
    co_await flushing;
    sheet_->log.add("flushed");
  }
  void on(const note&) {}

 private:
  sheet* sheet_;
  std::atomic<int>* alive_;
  std::string id_ = path().substr(path().rfind('/') + 1);
};

/// Four slow replicas, between the ordinary children `before` and `after`.
struct slow_pool : world {
  explicit slow_pool(std::uint64_t seed, std::set<std::string> broken = {}) : world(seed) {
    paper.broken = std::move(broken);
    open([this](children& shop) {
      shop.add<worker>("before", habits("before"));
      all = shop.replicas<slow_replica>({.id = "pool", .replicas = 4}, &paper, &alive);
      shop.add<worker>("after", habits("after"));
    });
  }
  ~slow_pool() {  // the replicas use `paper` until they have ended
    stop();
    run.advance(1min);
  }
  std::string states() { return world::states(*supervisor_at(all)); }

  sheet paper;
  ref<note> all;
};

struct login {
  using reply = done;
};

class login_server : public actor<login> {
 public:
  task<done> on(const login&) {
    auto working = pause(1s);
    co_await working;
    co_return done{};
  }
};

/// Waits for the server in `started()` and in `stopping`.
class login_client : public actor<note> {
 public:
  login_client(ref<login> server, int* replies) : server_(std::move(server)), replies_(*replies) {}
  task<> started() {
    auto asked = ask(server_, login{}, 1min);
    const auto reply = co_await asked;
    replies_ += reply ? 1 : 0;
  }
  task<> stopping(const exit_reason&) { return started(); }
  void on(const note&) {}

 private:
  const ref<login> server_;
  int& replies_;
};

/// Blocks in `started()` and in `stopping`.
class blocking_replica : public actor<note> {
 public:
  struct stages {
    diary log;
    barrier starting, stopping;
  };
  explicit blocking_replica(stages* at) : at_(at) {
    at_->log.add(path() + " begins");
    std::this_thread::yield();
    at_->log.add("ends");
  }
  void started() { at_->starting.pass(); }
  void stopping(const exit_reason&) { at_->stopping.pass(); }
  void on(const note&) {}

 private:
  stages* at_;
};

std::string refusal(const group_options& spec) {
  const auto valid = validate(spec);
  return valid ? "" : valid.error().message();
}

}  // namespace

TEST_CASE("a group answers like one actor, and is a supervisor of its copies") {
  pool w{{.replicas = 3}};
  CHECK(w.all.path() == "/shop/pool");
  auto asked = w.begin();
  CHECK(pool::said(asked).size() == 1);
  CHECK(w.states() == "1 running#1, 2 running#1, 3 running#1");
}

TEST_CASE("asks are spread over the copies") {
  for (const auto seed : seeds) {
    pool w{{.replicas = 3}, seed};
    std::vector<testing::executor::question<work>> asked;
    for (int i = 0; i < 60; ++i) asked.push_back(w.begin(1s, 2min));
    w.run.advance(60s);
    std::map<std::string, int> done;
    for (auto& a : asked) ++done[pool::said(a)];
    CAPTURE(seed);
    CHECK(done.size() == 3);
    for (const auto& [id, times] : done) CHECK(times > 15);
  }
}

TEST_CASE("with in_hand a copy has so many asks at a time, and the others wait in their order") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    pool w{{.replicas = 2, .max_in_flight = 1}, seed};
    std::vector<testing::executor::question<work>> asked;
    for (int i = 0; i < 4; ++i) asked.push_back(w.begin(i == 0 ? 1s : 3s));
    CHECK(w.paper.log.take() == "1 begins, 2 begins");
    w.run.advance(1010ms);
    CHECK(w.paper.log.take() == "1 begins");
    CHECK(pool::said(asked[0]) == "1");
    CHECK_FALSE(asked[1].answered());
    w.run.advance(2010ms);
    CHECK(w.paper.log.take() == "2 begins");
    CHECK(pool::said(asked[1]) == "2");
    w.run.advance(5s);
    CHECK(pool::said(asked[2]) == "1");
    CHECK(pool::said(asked[3]) == "2");
    auto last = w.begin();
    CHECK(pool::said(last) == "1");  // copies that nobody needs stay idle
  }
}

TEST_CASE("who has waited in vain learns why") {
  pool w{{.replicas = 2, .max_in_flight = 1}};
  const auto busy = std::make_pair(w.begin(1h, 2h), w.begin(1h, 2h));
  auto asked = w.begin(0ms, 500ms);
  w.run.advance(499ms);
  CHECK_FALSE(asked.answered());
  w.run.advance(1ms);
  REQUIRE(asked.answered());
  const auto r = asked.take();
  REQUIRE_FALSE(r);
  CHECK(r.error().code() == errc::expired);
  CHECK(r.error().message().find("no replica was free within the deadline: of 2 local replicas, "
                                 "2 are running, with a `max_in_flight` of 1") !=
        std::string::npos);
}

TEST_CASE("at most 10,000 asks wait in line") {
  pool w{{.replicas = 1, .max_in_flight = 1}};
  std::vector<testing::executor::question<work>> asked;
  for (int i = 0; i < 10'002; ++i) asked.push_back(w.run.begin_ask(w.all, work{1ms}, 1h));
  w.run.run_until_idle();
  CHECK(pool::said(asked.back()) == "overloaded");
  w.run.advance(1min);
  int done = 0;
  for (std::size_t i = 0; i + 1 < asked.size(); ++i) done += pool::said(asked[i]) == "1";
  CHECK(done == 10'001);
}

TEST_CASE("an ask that a copy had not begun when it crashed goes to another one") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    pool w{{.replicas = 2}, seed};
    std::vector<testing::executor::question<work>> asked;
    for (int i = 0; i < 20; ++i) asked.push_back(w.begin(1s, 1min));
    const std::string first = w.paper.log.take();
    CHECK((first == "1 begins, 2 begins" || first == "2 begins, 1 begins"));
    kill(w.copy("1"));
    w.run.advance(1min);
    int crashed = 0, done = 0;
    for (auto& a : asked) {
      const std::string s = pool::said(a);
      crashed += s == "crashed";
      done += s == "1" || s == "2";
    }
    CHECK(crashed == 1);  // the one in hand
    CHECK(done == 19);
    CHECK(w.states() == "1 running#2, 2 running#1");
  }
}

TEST_CASE("a copy that crashes is back after a pause, and uses up nobody's restarts") {
  pool w{{.replicas = 2}};
  for (int i = 0; i < 20; ++i) {
    w.tell(w.copy("1"), act{});
    for (int n = 0; n < 5; ++n) {
      auto asked = w.begin();
      CHECK(pool::said(asked) == "2");
    }
    w.run.advance(10s);
    REQUIRE(w.states() == "1 running#" + std::to_string(i + 2) + ", 2 running#1");
  }
}

TEST_CASE("asks wait while no copy runs, and are answered when one is back") {
  pool w{{.replicas = 2}};
  w.paper.broken = {"1", "2"};
  kill(w.copy("1"));
  kill(w.copy("2"));
  w.run.run_until_idle();
  auto patient = w.begin(0ms, 1h), hasty = w.begin(0ms, 1s);
  w.run.advance(10min);  // by now both are parked
  CHECK_FALSE(patient.answered());
  const auto r = hasty.take();
  REQUIRE_FALSE(r);
  CHECK(r.error().message().find("of 2 local replicas, 0 are running") != std::string::npos);
  w.paper.broken = {"1"};
  w.run.advance(20s);
  CHECK(pool::said(patient) == "2");
}

TEST_CASE("an event without an answer goes to one copy, or to all if it says so") {
  pool w{{.replicas = 3}};
  w.tell(w.all, note{1});
  CHECK(w.paper.log.lines().size() == 1);
  w.paper.log.take();
  w.tell(w.all, notice_all{2});
  auto heard = w.paper.log.lines();
  std::sort(heard.begin(), heard.end());
  CHECK(heard == std::vector<std::string>{"1 hears 2", "2 hears 2", "3 hears 2"});
}

TEST_CASE("an event waits for a copy that is being restarted if there is no other") {
  pool w{{.replicas = 1}};
  kill(w.copy("1"));
  w.tell(w.all, note{7});
  CHECK(w.paper.log.take() == "");
  w.run.advance(100ms);
  CHECK(w.paper.log.take() == "1 notes 7");
}

TEST_CASE("when the group ends all that waits is answered") {
  pool w{{.replicas = 1, .max_in_flight = 1}};
  auto in_hand = w.begin(1h, 2h), waits = w.begin(0ms, 2h);
  w.tree->request_stop();
  w.run.advance(10s);
  CHECK(pool::said(in_hand) == "crashed");
  CHECK(pool::said(waits) == "stopped");
  auto late = w.begin();
  CHECK(pool::said(late) == "gone");
}

TEST_CASE("replicas are constructed in order, and wait in started() and stopping together") {
  for (const auto seed : seeds) {
    slow_pool w{seed};
    CHECK(w.paper.log.take() == "1, 2, 3, 4");
    w.run.advance(1900ms);
    CHECK(w.log.take() == "before1 starts, before1 runs");
    w.run.advance(200ms);
    CHECK(w.log.take() == "after1 starts, after1 runs");
    CHECK(w.states() == "1 running#1, 2 running#1, 3 running#1, 4 running#1");

    w.stop();
    w.run.advance(1900ms);
    CHECK(w.log.take() == "after1 stops, after1 ends");
    w.run.advance(200ms);
    CHECK(w.paper.log.take() == "flushed, flushed, flushed, flushed");
    CHECK(w.log.take() == "before1 stops, before1 ends");
    CHECK(w.told.brief.take().empty());
  }
}

TEST_CASE("replicas that fail to start delay no other, and are tried again") {
  for (const auto seed : seeds) {
    slow_pool w{seed, {"1", "2 hangs", "3 is refused"}};
    CHECK(w.paper.log.take() == "1, 2, 3, 4");
    w.run.advance(6900ms);
    CHECK(w.told.brief.take() == "start_error 1#1 start_failed, start_error 3#1 start_failed");
    CHECK_FALSE(w.tree->up());
    w.paper.broken.clear();
    w.run.advance(200ms);  // 5 s have passed since replica 4 started
    CHECK(w.tree->up());
    w.run.advance(3s);
    CHECK(w.states() == "1 running#2, 2 running#2, 3 running#2, 4 running#1");
  }
}

TEST_CASE("a replica that misses its shutdown time is killed, and the others finish") {
  slow_pool w{1, {"2 cannot flush", "4 cannot flush"}};
  w.run.advance(3s);
  w.paper.log.take();
  w.stop();
  w.run.advance(7100ms);
  CHECK(w.tree->ended());
  CHECK(w.paper.log.take() == "flushed, flushed");
  CHECK(w.told.brief.lines().size() == 2);
}

TEST_CASE("replicas that all hang are killed after one deadline") {
  slow_pool starting{1, {"1 hangs", "2 hangs", "3 hangs", "4 hangs"}};
  starting.run.advance(5100ms);
  CHECK(starting.tree->up());

  slow_pool stopping{1, {"1 cannot flush", "2 cannot flush", "3 cannot flush", "4 cannot flush"}};
  stopping.run.advance(3s);
  stopping.stop();
  stopping.run.advance(5100ms);
  CHECK(stopping.tree->ended());
}

TEST_CASE("replicas that wait for one server in turn each have their whole deadline") {
  int replies = 0;
  world w{1};
  w.open([&](children& shop) {
    shop.replicas<login_client>(
        {.id = "pool", .replicas = 8, .child = {.shutdown = 3s, .start_deadline = 3s}},
        shop.add<login_server>("server"), &replies);
  });
  w.run.advance(8100ms);
  CHECK(replies == 8);
  CHECK(w.told.brief.take().empty());
  w.stop();
  w.run.advance(8100ms);
  CHECK(w.tree->ended());
  CHECK(replies == 16);
}

TEST_CASE("a group that is stopped or killed while its replicas start ends them all at once") {
  for (const auto seed : seeds)
    for (const bool is_killed : {false, true}) {
      CAPTURE(is_killed);
      slow_pool w{seed};
      w.run.advance(1s);
      REQUIRE(w.paper.log.take() == "1, 2, 3, 4");
      if (is_killed) kill(w.all);
      else w.stop();
      w.run.run_until_idle();
      CHECK(w.tree->ended());
      CHECK(w.alive == 0);
      w.run.advance(10s);
      CHECK(w.paper.log.take().empty());
    }
}

TEST_CASE("the replicas of a restarted group also start together") {
  slow_pool w{1};
  w.run.advance(3s);
  w.paper.log.take();
  kill(w.all);
  w.run.advance(2100ms);
  CHECK(w.paper.log.take() == "1, 2, 3, 4");
  CHECK(w.states() == "1 running#2, 2 running#2, 3 running#2, 4 running#2");
}

TEST_CASE("replicas with threads of their own block together, except in their constructors" *
          doctest::test_suite("real_time")) {
  blocking_replica::stages at;
  coppice::system home;
  supervised_tree tree{
      home, "shop", [&at](children& shop) {
        shop.replicas<blocking_replica>(
            {.id = "pool",
             .replicas = 3,
             .child = {.shutdown = hang, .start_deadline = hang, .own_thread = true}},
            &at);
      }};
  CHECK(at.starting.wait_until_inside(3));
  CHECK(at.log.take() ==
        "/shop/pool/1 begins, ends, /shop/pool/2 begins, ends, /shop/pool/3 begins, ends");
  at.starting.open();
  CHECK(tree.wait_until_up(hang));
  tree.request_stop();
  CHECK(at.stopping.wait_until_inside(3));
  at.stopping.open();
}

TEST_CASE("its copies can be stopped and started by hand, and no other child is added") {
  pool w{{.replicas = 2}};
  CHECK(w.run.ask(w.group(), terminate_child{"1"}).has_value());
  auto asked = w.begin();
  CHECK(pool::said(asked) == "2");
  CHECK(w.run.ask(w.group(), restart_child{"1"}).has_value());
  CHECK(w.states() == "1 running#2, 2 running#1");
  const auto added = w.run.ask(w.group(), start_child<copy_>({.id = "3"}, &w.paper));
  REQUIRE_FALSE(added);
  CHECK(added.error().message().find("number of replicas: add '3' outside the group") !=
        std::string::npos);
}

namespace {

struct descend {
  int levels;
  using reply = name_of;
};
/// Asks its own group, so often.
class diver : public actor<descend> {
 public:
  explicit diver(std::shared_ptr<ref<descend>> all) : all_(std::move(all)) {}
  task<result<name_of>> on(const descend& d) {
    if (d.levels == 0) co_return name_of{path()};
    auto below = ask(*all_, descend{d.levels - 1}, 10s);
    auto answer = co_await below;
    co_return answer;
  }

 private:
  std::shared_ptr<ref<descend>> all_;
};

}  // namespace

TEST_CASE("a copy may ask its own group: another one answers, and if each waits that is a cycle") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    world w{seed};
    auto all = std::make_shared<ref<descend>>();
    w.open([&](children& s) { *all = s.replicas<diver>({.id = "divers", .replicas = 3}, all); });
    CHECK(w.run.ask(*all, descend{0}).has_value());
    CHECK(w.run.ask(*all, descend{2}).has_value());
    const auto then = w.run.now();
    const auto deep = w.run.ask(*all, descend{3});
    REQUIRE_FALSE(deep);
    CHECK(deep.error().code() == errc::cycle);
    CHECK(w.run.now() == then);
    *all = {};
  }
}

TEST_CASE("threads ask a group whose copies crash, and each ask has one end" *
          doctest::test_suite("real_time")) {
  sheet paper;
  reports told;
  coppice::system home;
  copy_::address all;
  supervised_tree tree{home, "shop",
                       [&](children& s) {
                         all = s.replicas<copy_>({.id = "pool", .replicas = 4, .max_in_flight = 2},
                                                 &paper);
                       },
                       &told};
  REQUIRE(tree.wait_until_up(hang));
  std::atomic<int> done{0}, crashed{0}, others{0};
  std::vector<std::thread> askers;
  for (int t = 0; t < 4; ++t)
    askers.emplace_back([&] {
      outside here{home};
      for (int i = 0; i < 500; ++i) {
        const auto r = here.ask(all, work{}, hang);
        ++(r ? done : r.error().code() == errc::crashed ? crashed : others);
      }
    });
  outside here{home};
  for (int i = 0; i < 20; ++i) {
    here.send(all, act{});
    std::this_thread::sleep_for(1ms);
  }
  for (std::thread& t : askers) t.join();
  CHECK(done + crashed == 2'000);
  CHECK(others == 0);
  CHECK(done > 1'000);
}

namespace {

struct content {
  std::string text;
};
struct fetch {
  std::string name;
  using reply = content;
};
class archive : public actor<fetch> {
 public:
  explicit archive(std::string folder) : folder_(std::move(folder)) {}
  content on(const fetch& f) { return {folder_ + '/' + f.name}; }

 private:
  std::string folder_;
};
struct visitor {
  using reply = content;
};
class desk : public actor<visitor> {
 public:
  explicit desk(ref<fetch> files) : files_(std::move(files)) {}
  task<result<content>> on(const visitor&) {
    auto asked = ask(files_, fetch{"a.txt"}, 5s);
    auto found = co_await asked;
    co_return found;
  }

 private:
  ref<fetch> files_;
};

}  // namespace

TEST_CASE("a group's ref is handed out like any other" * doctest::test_suite("real_time")) {
  const auto build = [](children& shop) {
    // Each blocks while it reads, so each has a thread, and one ask at a time.
    const ref<fetch> files = shop.replicas<archive>(
        {.id = "files", .replicas = 4, .max_in_flight = 1, .child = {.own_thread = true}},
        "/srv/files");
    shop.add<desk>("desk", files);
  };
  coppice::system home;
  supervised_tree tree{home, "shop", build};
  REQUIRE(tree.wait_until_up(hang));
  const auto found = supervisor_at(tree.root());
  outside here{home};
  const auto row = here.ask(*found, which_child{"desk"}, hang);
  REQUIRE(row);
  const auto got =
      here.ask(detail_ref::make<desk::address>(detail_ref::get(row->address)), visitor{}, hang);
  REQUIRE(got);
  CHECK(got->text == "/srv/files/a.txt");
}

TEST_CASE("a wrong spec is refused with what to change") {
  CHECK(refusal({.id = "pool"}) == "");
  CHECK(refusal({}).find("a child has no id") != std::string::npos);
  CHECK(refusal({.id = "pool", .replicas = 0}).find("`replicas` is 0: choose 1 to 1000") !=
        std::string::npos);
  CHECK(refusal({.id = "pool", .replicas = 1'001}).find("choose 1 to 1000") != std::string::npos);
  CHECK(refusal({.id = "pool", .max_in_flight = 60'001}).find("or 0 for any number") !=
        std::string::npos);
  CHECK(
      refusal({.id = "pool", .child = {.restart = temporary}}).find("its replicas are temporary") !=
      std::string::npos);
  CHECK(refusal({.id = "pool", .child = {.capacity = 0}}).find("the capacity is 0") !=
        std::string::npos);
  CHECK(refusal({.id = "pool", .child = {.restart = transient, .significant = true}})
            .find("it is significant") != std::string::npos);
}
