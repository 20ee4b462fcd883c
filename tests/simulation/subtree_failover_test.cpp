// SPDX-License-Identifier: BSD-3-Clause
// Owned subtrees in a cluster: they fail over with their parents, and their work is their parents'.
#include "eventually.hpp"
#include "three_trees.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/cluster_of.hpp>
#include <coppice/runtime/dashboard/tree_browser_private.hpp>
#include <coppice/runtime/process/external.hpp>
#include <coppice/runtime/queue/activity.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/spawn_subtree.hpp>

#include <functional>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

using namespace simulated_trees;
using millis = std::chrono::milliseconds;

namespace {

struct page {
  std::string node;
  std::uint32_t incarnation = 0;
};
struct fetch {
  static constexpr std::string_view name = "subtree.fetch";
  static constexpr bool idempotent = true;
  using reply = page;
};
struct break_database {
  static constexpr std::string_view name = "subtree.break_database";
};
struct find_web {
  static constexpr std::string_view name = "subtree.find_web";
  using reply = coppice::ref<fetch>;
};

struct database : actor<break_database> {
  void on(const break_database&) { throw std::runtime_error{"broken"}; }
};
struct web : actor<fetch> {
  explicit web(const ref<break_database>&) {}
  page on(const fetch&) { return {coppice::cluster_of(*this).self(), incarnation()}; }
};

class application : public coppice::actor<fetch, break_database, find_web> {
 public:
  application() {
    coppice::spawn_subtree(*this, "tree", [&](coppice::children& tree) {
      tree.strategy(coppice::rest_for_one);
      database_ = tree.add<database>("database");
      web_ = tree.add<web>("web", database_);
    }).value();
  }
  void on(const fetch& f, coppice::reply_slot<page> slot) {
    coppice::delegate(*this, web_, f, std::move(slot));
  }
  void on(const break_database& b) { send(database_, b); }
  coppice::ref<fetch> on(const find_web&) const { return web_; }

 private:
  coppice::ref<break_database> database_;
  coppice::ref<fetch> web_;
};

struct applications : three_trees<application::address> {
  applications()
      : three_trees{{}, true, [](children& top, auto& into, std::size_t) {
                      into = top.singleton<application>("application");
                    }} {
    start();
    run.advance(3s);
    while (run[host].name() != ask(0, at[0], fetch{}).value().node) ++host;
    other = (host + 1) % 3;
  }
  std::size_t host = 0, other = 0;
};

struct chore {
  static constexpr std::string_view name = "subtree.chore";
  std::string id = "a";
  int takes_ms = 100;
  static constexpr auto key = &chore::id;
  using reply = done;
};
struct locate {
  static constexpr std::string_view name = "subtree.locate";
  std::string id = "a";
  static constexpr auto key = &locate::id;
  using reply = page;
};

/// Where a subtree's chores are done.
enum class shape : std::uint8_t { flat, nested, dynamic, guarded, owning, slow_start };

struct setup {
  int* finished;
  shape of = shape::flat;
  std::function<void(children&)> add{};  ///< to the subtree, after the rest
};

struct doer : actor<chore> {
  explicit doer(int* count, millis start = 0ms) : finished(*count), start_time(start) {}
  task<> started() {
    if (start_time == 0ms) co_return;
    auto loading = pause(start_time);
    co_await loading;
  }
  task<done> on(const chore& x) {
    auto working = pause(millis{x.takes_ms});
    co_await working;
    ++finished;
    co_return done{};
  }
  int& finished;
  const millis start_time;
};
struct hire {
  chore what;
  using reply = ref<chore>;
};
/// Its start is its work.
struct hired_doer : doer {
  hired_doer(int* count, const hire& order) : doer(count), what(order.what) {}
  task<> started() {
    auto working = on(what);
    co_await working;
  }
  const chore what;
};
struct hirer : actor<chore> {
  explicit hirer(ref<hire> to) : pool(std::move(to)) {}
  task<done> on(const chore& x) {
    auto choosing = pause(1s);
    co_await choosing;
    send(pool, hire{x});
    co_return done{};
  }
  const ref<hire> pool;
};
struct owning_doer : actor<chore> {
  explicit owning_doer(int* count) : child(spawn_child<doer>(*this, {}, count).value()) {}
  done on(const chore& x) { return send(child, x), done{}; }
  const ref<chore> child;
};

/// Answers a chore at once, and leaves it to its subtree.
class owner : public actor<chore, locate> {
 public:
  explicit owner(const setup& how) {
    spawn_subtree(*this, "tree", [&](children& tree) {
      entry_ = build(tree, how.finished, how.of);
      if (how.add) how.add(tree);
    }).value();
  }
  done on(const chore& x) { return send(entry_, x), done{}; }
  page on(const locate&) { return {cluster_of(*this).self()}; }

 private:
  static ref<chore> build(children& tree, int* finished, shape of) {
    switch (of) {
      case shape::nested:
        return tree.subtree("s", [=](children& s) { return build(s, finished, shape::flat); });
      case shape::dynamic:
        return tree.add<hirer>(
            "hirer", tree.dynamic<hired_doer, hire>(
                         dynamic_options{.own = {.id = "pool"}, .child = {.start_deadline = 1min}},
                         finished));
      case shape::guarded: return tree.guard("guard", build(tree, finished, shape::flat));
      case shape::owning: return tree.add<owning_doer>("doer", finished);
      case shape::slow_start:
        tree.add<doer>(child_options{.id = "slow", .start_deadline = 1min}, finished, 20s);
        [[fallthrough]];
      default: return tree.add<doer>("doer", finished);
    }
  }

  ref<chore> entry_;
};

struct owners : three_trees<ref<chore, locate>> {
  enum kind : std::uint8_t { keyed, singleton };

  explicit owners(const setup& how, kind of = keyed)
      : three_trees{{}, true, [how, of](children& top, auto& into, std::size_t) {
                      if (of == keyed) into = top.keyed<owner>("all", how);
                      else into = top.singleton<owner>("all", how);
                    }} {
    start();
    run.advance(3s);
    while (run[host].name() != ask(0, at[0], locate{}).value().node) ++host;
    other = (host + 1) % 3;
  }
  /// Drains the host, and returns how long the actors have stayed there.
  millis move() {
    const auto begin = run.now();
    const detail::actor_counts& counts = detail::core_of(run[host].system()).totals;
    run.drain(host);
    run.advance_until([&counts] { return counts.actors() == 0; }, 10min);
    return std::chrono::duration_cast<millis>(run.now() - begin);
  }
  std::size_t host = 0, other = 0;
};

struct try_later {
  using reply = done;
};
struct unwilling : actor<try_later> {
  explicit unwilling(int* count) : finished(*count) {}
  result<done> on(const try_later&) {
    if (++attempts < 5) return retry_later("it is too early");
    return ++finished, done{};
  }
  int& finished;
  int attempts = 0;
};

/// Starts a subtree for each chore, and passes the chore to it.
struct planter : actor<chore> {
  struct fragile : actor<chore> {
    explicit fragile(std::function<void()> how) : crash(std::move(how)) {}
    done on(const chore& x) {
      if (x.id == "poison") crash();
      return {};
    }
    const std::function<void()> crash;
  };
  planter(std::string ids, std::function<void()> how) : id(std::move(ids)), crash(std::move(how)) {}
  void on(const chore& x, reply_slot<done> slot) {
    const auto build = [this](children& tree) { return tree.add<fragile>("fragile", crash); };
    delegate(*this, spawn_subtree(*this, id += '+', build).value(), x, std::move(slot));
  }
  std::string id;
  const std::function<void()> crash;
};

struct tally {
  int count = 0;
};
struct account : durable<tally, chore> {
  done on(const chore&) { return {}; }
};

}  // namespace

TEST_CASE("a singleton's subtree restarts by its strategy, and fails over as a whole") {
  applications c;
  c.send(c.other, c.at[c.other], break_database{});
  c.run.advance(1s);
  const page restarted = c.ask(c.other, c.at[c.other], fetch{}).value();
  CHECK(restarted.node == c.run[c.host].name());
  CHECK(restarted.incarnation == 2);
  c.run.end(c.host, testing::crash::powered_off);
  c.run.advance(15s);
  const page moved = c.ask(c.other, c.at[c.other], fetch{}).value();
  CHECK(moved.node != restarted.node);
  CHECK(moved.incarnation == 1);
}

TEST_CASE("only the path of a subtree's actor leads another node to its successor") {
  applications c;
  const auto on_host = [&](std::size_t from, const std::string& path) {
    return c.run[from].cluster().at<fetch>(c.run[c.host].name() + ':' + path).value();
  };
  const ref<fetch> pinned = c.ask(c.other, c.at[c.other], find_web{}).value();
  const std::size_t third = (c.other + 1) % 3;
  const ref<fetch> by_path = on_host(third, "/app/application/0/tree/web");
  c.send(c.other, c.at[c.other], break_database{});
  c.run.advance(1s);
  CHECK(c.ask(c.other, pinned, fetch{}).value().incarnation == 2);
  CHECK(c.ask(third, by_path, fetch{}).value().incarnation == 2);
  const ref<fetch> local = c.ask(c.host, c.at[c.host], find_web{}).value();
  c.run.run_on(c.host, [&](testing::simulated_node&) {
    detail_ref::get(local)->parent()->parent()->kill(exit_reason::killed());
  });
  c.run.advance(5s);
  CHECK(c.ask(third, by_path, fetch{}).value().incarnation == 1);
  CHECK(c.ask(c.other, pinned, fetch{}).error().code() == errc::gone);
}

TEST_CASE("a key moves once its subtree has finished what it had accepted") {
  for (const shape of : {shape::flat, shape::nested, shape::dynamic, shape::guarded, shape::owning,
                         shape::slow_start}) {
    CAPTURE(static_cast<int>(of));
    int finished = 0;
    owners c{{&finished, of}};
    const int chores = of == shape::dynamic ? 2 : 200;  // dynamic children work concurrently
    for (int i = 0; i < chores; ++i) c.send(c.other, c.at[c.other], chore{"a", 20'000 / chores});
    c.run.advance(100ms);
    CHECK(c.move() < (of == shape::slow_start ? 41s : 21s));
    CHECK(finished == chores);
  }
}

TEST_CASE("a singleton's subtree gets the singleton's shutdown time for its mailboxes") {
  int finished = 0;
  owners c{{&finished, shape::nested}, owners::singleton};
  for (int i = 0; i < 30; ++i) c.send(c.other, c.at[c.other], chore{});
  c.run.advance(100ms);
  CHECK(c.move() < 4s);
  CHECK(finished == 30);
}

TEST_CASE("a key's move waits for the retries of a guard in its subtree") {
  int finished = 0;
  ref<try_later> guarded;
  owners c{{.finished = &finished, .add = [&](children& tree) {
              guarded = tree.guard(guard_options{.id = "guard", .retry = {4s, 4s, 10}},
                                   tree.add<unwilling>("unwilling", &finished));
            }}};
  std::optional<testing::executor::question<try_later>> asked;
  c.run.run_on(c.host, [&](auto& n) { asked = n.run().begin_ask(guarded, try_later{}, 1min); });
  c.run.advance(100ms);
  c.move();
  CHECK(finished == 1);
  guarded = {};
}

TEST_CASE("an idle subtree does not delay a move") {
  int finished = 0;
  setup how{&finished, shape::nested};
  SUBCASE("whose supervisors have pending start deadlines") {}
  SUBCASE("with an external program") {
    how.add = [](children& tree) { tree.external({.id = "x"}, {.command = {"sleep", "1000"}}); };
  }
  SUBCASE("with an actor that a parked supervisor has never started") {
    struct unstartable : actor<> {
      unstartable() { throw std::runtime_error{"no"}; }
    };
    how.add = [&finished](children& tree) {
      tree.subtree(child_options{.id = "parked", .backoff = {1ms, 1h, 1}, .park = true},
                   [&](children& s) { s.add<unstartable>("a"), s.add<doer>("b", &finished); });
    };
  }
  CHECK(owners{how}.move() < 200ms);
  CHECK(owners{how, owners::singleton}.move() < 200ms);
}

TEST_CASE("a shrinking pool waits for the subtrees of its replicas") {
  struct slow_owner : owner {
    using owner::on, owner::owner;
    task<done> on(const chore& x) {
      auto checking = pause(50ms);
      co_await checking;
      co_return owner::on(x);
    }
  };
  int finished = 0;
  testing::executor run;
  ref<chore> pool;
  const supervised_tree tree{run.system(), "app", [&](children& top) {
                               pool = top.replicas<slow_owner>(
                                   {.id = "pool", .max_in_flight = 1, .max_replicas = 4},
                                   setup{&finished, shape::nested});
                             }};
  run.advance(1ms);
  for (int i = 0; i < 800; ++i) run.begin_ask(pool, chore{"a", 1'000}, 1h);
  run.advance(15s);
  CHECK(detail::core_of(run.system()).totals.actors() == 8);
  run.advance(30min);
  CHECK(finished == 800);
  CHECK(detail::core_of(run.system()).totals.actors() == 2);
}

TEST_CASE("a subtree's builder refuses what must exist on every node, and registers none of it") {
  std::vector<std::string> errors;
  const auto add_all = [&errors](children& to, const ref<chore>& consumer, bool may_fail) {
    const auto attempt = [&](const std::function<void()>& add) {
      try {
        add();
      } catch (const bad_result& e) {
        if (!may_fail) throw;
        CHECK(e.error().code() == errc::invalid);
        errors.push_back(e.error().message());
      }
    };
    ref<chore> topic;
    attempt([&] { to.keyed<account>("accounts"); });
    attempt([&] { to.singleton<database>("leader"); });
    attempt([&] { to.queue("queue", consumer); });
    attempt([&] { to.activity<chore>("activity", consumer); });
    attempt([&] { topic = to.topic<chore>("topic"); });
    attempt([&] { to.subscribe("subscription", topic, consumer); });
    attempt([&] { to.channel<chore>("channel"); });
  };
  int finished = 0;
  const setup how{.finished = &finished, .add = [&](children& tree) { add_all(tree, {}, true); }};
  three_trees<ref<locate>> c{{}, true, [&](children& top, auto& into, std::size_t) {
                               into = top.add<owner>("owner", how);
                               top.supervise("later", [&add_all, count = &finished](children& to) {
                                 add_all(to, to.add<doer>("doer", count), false);
                               });
                             }};
  c.start();
  c.run.advance(3s);
  CHECK(c.trees[0].value().up());
  CHECK(errors.size() == 3 * 7);
  for (const std::string& each : errors)
    CHECK_MESSAGE(each.find("cannot be part of /app/owner/tree") != std::string::npos, each);
}

TEST_CASE("a message that has crashed a node in a subtree is quarantined for its owner's others") {
  int crashes = 0;
  three_trees<ref<chore>> c{{}, false, [&](children& top, auto& into, std::size_t node) {
                              const std::function<void()> crash = [&c, &crashes, node] {
                                ++crashes;
                                c.run.segfault(node);
                                c.run.after(300ms, [&c, node] { c.run.start(node); });
                              };
                              into = top.add<planter>("planter", std::to_string(node), crash);
                            }};
  c.start();
  c.send(0, c.at[0], chore{"poison"});
  c.run.advance(1s);
  REQUIRE(crashes == 1);
  CHECK(c.ask(1, c.at[1], chore{"poison"}).error().code() == errc::quarantined);
  CHECK(c.ask(1, c.at[1], chore{"harmless"}));
  CHECK(crashes == 1);
}

TEST_CASE("the dashboard lists and finds the actors of a subtree" *
          doctest::test_suite("real_time")) {
  actor_runtime system{{.workers = 1}};
  supervised_tree tree{system, "app", [](children& top) { top.add<application>("a"); }};
  REQUIRE(tree.wait_until_up(1min));
  REQUIRE(tools::eventually_contains([&] { return to_json(tree.snapshot(1min)); }, "tree/web"));
  dashboard::tree_browser browser{system};
  CHECK(browser.children(tree, "/app/a", 0, 9).value().rows.at(0).child.kind ==
        child_kind::supervisor);
  CHECK(browser.children(tree, "/app/a/tree", 0, 9).value().total == 2);
  CHECK(browser.search(tree, "web").rows.at(0).path == "/app/a/tree/web");
  CHECK(tree.stop(1min));
}
