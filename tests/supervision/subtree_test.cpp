// SPDX-License-Identifier: BSD-3-Clause
// Refs to what is below another supervisor, and builders that could not work.
#include "stage.hpp"

#include <doctest/doctest.h>

using namespace coppice;
using namespace stage;

namespace {

/// A shop whose desk is a subtree with one worker in it, and one that crashes to restart the desk.
struct desk_world : world {
  explicit desk_world(std::uint64_t seed, coppice::restart type = permanent) : world(seed) {
    open([this, type, ha = habits("a"), hb = habits("boom")](children& s) {
      s.subtree("desk", [&](children& d) {
        ++builds;
        desk = d.self();
        d.intensity(0, 1s);
        a = d.add<worker>({.id = "a", .restart = type}, ha);
        boom = d.add<worker>("boom", hb);
      });
    });
    log.take();
  }
  int builds = 0;
  supervisor_ref desk;
  address a, boom;
};

/// Starts a supervisor below a dynamic one.
struct open_branch {
  std::string city;
  using reply = supervisor_ref;
};

errc code_of(const result<answer>& r) { return r ? errc{} : r.error().code(); }

std::string failure(const children::builder& build) {
  world w;
  w.open(build);
  CHECK(w.alive == 0);
  return w.ended();
}

}  // namespace

TEST_CASE("a sibling is given refs to the children of a subtree") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    world w{seed};
    std::vector<address> given;
    w.open([&](children& s) {
      std::vector<address> pool;
      const int workers = 4;
      s.subtree("workers", [&](children& c) {
        for (int i = 0; i < workers; ++i)
          pool.push_back(c.add<worker>(std::to_string(i), w.habits("w")));
      });
      const auto desk = s.subtree(
          {.id = "desk"}, [&w](children& c) { return c.add<worker>("clerk", w.habits("clerk")); });
      given = pool;
      given.push_back(desk);
    });
    REQUIRE(given.size() == 5);
    for (const address& each : given) CHECK(w.run.ask(each, question{7})->number == 7);
    CHECK(given[3].path() == "/shop/workers/3");
    CHECK(given[4].path() == "/shop/desk/clerk");
    CHECK(w.alive == 5);
  }
}

TEST_CASE("a subtree starts in its place among its siblings, and stops there") {
  world w;
  w.open([&, a = w.habits("a"), b = w.habits("b"), c = w.habits("c")](children& s) {
    s.add<worker>("a", a);
    s.subtree("desk", [&](children& d) { d.add<worker>("b", b); });
    s.add<worker>("c", c);
  });
  CHECK(w.log.take() == "a1 starts, a1 runs, b1 starts, b1 runs, c1 starts, c1 runs");
  w.stop();
  CHECK(w.log.take() == "c1 stops, c1 ends, b1 stops, b1 ends, a1 stops, a1 ends");
}

TEST_CASE("a subtree that is restarted alone is made of the same arguments, not built again") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const auto type : {permanent, transient}) {
      desk_world w{seed, type};
      const address first = w.a;
      w.tell(w.boom, crash());
      CHECK(w.builds == 1);
      CHECK(w.log.take() ==
            "boom1 stops, boom1 ends, a1 stops, a1 ends, a2 starts, a2 runs, boom2 starts, boom2 "
            "runs");
      CHECK(w.run.ask(first, question{})->incarnation == 2);
      CHECK(w.states(w.desk) == "a running#2, boom running#2");
    }
  }
}

TEST_CASE("what has left a subtree comes back with its restart, behind another address") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const bool deleted : {false, true}) {
      desk_world w{seed, deleted ? permanent : temporary};
      REQUIRE(w.run.ask(w.desk, terminate_child{"a"}));
      if (deleted) REQUIRE(w.run.ask(w.desk, delete_child{"a"}));
      CHECK(w.states(w.desk) == "boom running#1");
      w.tell(w.boom, crash());
      CHECK(w.states(w.desk) == "a running#1, boom running#2");
      CHECK(code_of(w.run.ask(w.a, question{})) == errc::gone);
      w.log.take();
      w.tell(w.boom, crash());  // its arguments are still there
      CHECK(w.states(w.desk) ==
            (deleted ? "a running#2, boom running#3" : "a running#1, boom running#3"));
    }
  }
}

TEST_CASE("what was added to a subtree by a call ends with its supervisor's incarnation") {
  desk_world w{1};
  REQUIRE(w.run.ask(w.desk, start_child<worker>({.id = "x"}, w.habits("x"))));
  CHECK(w.states(w.desk) == "a running#1, boom running#1, x running#1");
  w.tell(w.boom, crash());
  CHECK(w.states(w.desk) == "a running#2, boom running#2");
}

TEST_CASE("a subtree is built again with the supervisor above it, and keeps its addresses") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    world w{seed};
    int builds = 0;
    address a, t, boom, given;
    w.open([&, ha = w.habits("a"), ht = w.habits("t"), hb = w.habits("boom")](children& s) {
      s.supervise("floor", [&, ha, ht, hb](children& f) {
        f.intensity(0, 1s);
        a = f.subtree("desk", [&](children& d) {
          ++builds;
          t = d.add<worker>({.id = "t", .restart = temporary}, ht);
          return d.add<worker>("a", ha);
        });
        boom = f.add<worker>("boom", hb);
      });
    });
    const address first = a, once = t;
    CHECK(w.run.ask(t, question{})->incarnation == 1);
    w.tell(boom, crash());
    CHECK(builds == 2);
    CHECK(a == first);
    CHECK(w.run.ask(a, question{})->incarnation == 2);
    CHECK(t != once);
    CHECK(w.run.ask(t, question{})->incarnation == 1);
  }
}

TEST_CASE("a subtree in a subtree comes back with all that is in it, even a temporary one") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const auto type : {permanent, temporary})
      for (const bool ended_before : {false, true}) {
        world w{seed};
        address leaf, boom;
        dynamic_ref<hire> staff;
        supervisor_ref floor;
        w.open([&, hl = w.habits("leaf"), hb = w.habits("boom")](children& s) {
          s.subtree("floor", [&](children& f) {
            floor = f.self();
            f.intensity(0, 1s);
            leaf = f.subtree({.id = "desk", .restart = type}, [&](children& d) {
              staff = d.dynamic<hired, hire>("staff");
              return d.subtree("corner", [&](children& c) { return c.add<worker>("leaf", hl); });
            });
            boom = f.add<worker>("boom", hb);
          });
        });
        REQUIRE(w.run.ask(staff, hire{w.habits("x")}));
        if (ended_before) REQUIRE(w.run.ask(floor, terminate_child{"desk"}));
        for (int round = 2; round < 4; ++round) {
          w.tell(boom, crash());
          const auto now = w.run.ask(floor, which_child{"desk"});
          REQUIRE(now);
          const auto desk = *supervisor_at(now->address);
          const auto corner = w.run.ask(desk, which_child{"corner"});
          REQUIRE(corner);
          CHECK(w.states(*supervisor_at(corner->address)) ==
                (type == permanent ? "leaf running#" + std::to_string(round) : "leaf running#1"));
          CHECK(w.states(desk) == (type == permanent
                                       ? "staff running#" + std::to_string(round) +
                                             ", corner running#" + std::to_string(round)
                                       : "staff running#1, corner running#1"));
          CHECK((code_of(w.run.ask(leaf, question{})) == errc::gone) == (type == temporary));
        }
        CHECK(w.alive == 2);
        w.stop();
        CHECK(w.alive == 0);
      }
  }
}

TEST_CASE("a subtree leaves nothing behind when its system ends") {
  std::vector<std::weak_ptr<int>> arguments;
  struct holder : actor<question> {
    holder(std::shared_ptr<int> x, supervisor_ref of) : argument(std::move(x)), parent(of) {}
    answer on(const question& q) { return {q.number, incarnation()}; }
    std::shared_ptr<int> argument;
    supervisor_ref parent;
  };
  for (const bool rebuilt : {false, true}) {
    CAPTURE(rebuilt);
    arguments.clear();
    world w;
    ref<question> inner;
    supervisor_ref hall;
    w.open([&](children& all) {
      all.supervise("hall", [&](children& s) {
        hall = s.self();
        const auto one = [&](children& c, restart type) {
          auto x = std::make_shared<int>(0);
          arguments.push_back(x);
          return c.add<holder>({.id = "one", .restart = type}, x, c.self());
        };
        s.subtree("floor", [&](children& f) {
          one(f, temporary);
          f.subtree({.id = "desk", .restart = temporary},
                    [&](children& d) { inner = one(d, permanent); });
        });
      });
    });
    kill(inner);
    w.run.run_until_idle();
    kill(supervisor_of(inner));
    w.run.run_until_idle();
    CHECK_FALSE(arguments[1].expired());  // it comes back with a restart of the floor
    if (rebuilt) {
      kill(hall);
      w.run.run_until_idle();
    }
    w.stop();
    REQUIRE(arguments.size() == (rebuilt ? 4 : 2));
    hall = {};
    inner = {};
    w.tree.reset();
    w.run.run_until_idle();
    for (const auto& each : arguments) CHECK(each.expired());
  }
}

TEST_CASE("a subtree may decline to run; the addresses it has given out end then") {
  world w;
  address a;
  supervisor_ref shop;
  w.open([&, h = w.habits("a")](children& s) {
    shop = s.self();
    a = s.subtree("desk", [&](children& d) {
      d.ignore();
      return d.add<worker>("a", h);
    });
  });
  CHECK(w.states(shop) == "desk stopped#1");
  CHECK(code_of(w.run.ask(a, question{})) == errc::gone);
  CHECK(w.ask(shop, restart_child{"desk"}) == "desk#2 declines");
}

TEST_CASE("a subtree whose builder throws fails the start, also if somebody catches that") {
  CHECK(failure([](children& s) {
          s.subtree("desk", [](children&) { throw std::runtime_error("no desk"); });
        }) == "start_failed: the builder threw (at /shop#1), because std::runtime_error: no desk");
  CHECK(failure([](children& s) {
          try {
            s.subtree("desk", [](children&) { throw std::runtime_error("no desk"); });
          } catch (const std::runtime_error&) {
            s.intensity(1, 1s);
          }
        }).find("the builder of this subtree threw an exception") != std::string::npos);
}

TEST_CASE("a builder that refers to a variable of the function around it is refused") {
  const std::string why =
      "start_failed: the children could not be built (at /shop#1), because invalid, because the "
      "builder of 'workers' captures a local variable by reference, and runs after the "
      "enclosing function has returned: capture by value, or add it with children::subtree, which "
      "runs it at once "
      "(at /shop)";
  const auto h = std::make_shared<habit>();
  CHECK(failure([h](children& s) {
          std::vector<address> pool;
          s.supervise("workers", [&](children& c) { pool.push_back(c.add<worker>("a", h)); });
        }) == why);
  CHECK(failure([](children& s) {
          std::vector<address> pool;
          int number = 3;
          s.supervise({.id = "workers"}, [&pool, number](children&) mutable {
            pool.resize(static_cast<std::size_t>(++number));
          });
        }) == why);
  CHECK(failure([](children& s) {
          s.supervise("workers", [&s](children&) { static_cast<void>(s); });
        }) == why);
  CHECK(failure([](children& s) {
          int orders = 0;
          s.dynamic<open_branch>("workers", [&](children&, const open_branch&) { ++orders; });
        }) == why);
  CHECK(failure([](children& s) {
          s.subtree("desk", [](children& d) {
            int starts = 0;
            d.supervise("workers", [&starts](children&) { ++starts; });
          });
        }).find("the builder of 'workers' captures") != std::string::npos);
}

TEST_CASE("a builder that is an empty function is refused wherever one is taken") {
  const children::builder none;
  const std::string why =
      "the builder of 'desk' is an empty function: give it one that adds its children (at /shop)";
  const std::string unbuilt =
      "start_failed: the children could not be built (at /shop#1), because invalid, because " + why;
  CHECK(failure([&](children& s) { s.supervise("desk", none); }) == unbuilt);
  CHECK(failure([&](children& s) { s.supervise({.id = "desk"}, nullptr); }) == unbuilt);
  CHECK(failure([&](children& s) { s.subtree("desk", none); }) == unbuilt);
  CHECK(failure([](children& s) {
          s.dynamic<open_branch>("desk", std::function<void(children&, const open_branch&)>{});
        }) == unbuilt);
  family w{1, {}, {}};
  const auto refused = w.run.ask(w.self, start_supervisor({.id = "desk"}, none));
  REQUIRE_FALSE(refused);
  CHECK(refused.error().message() == "invalid: " + why);
  CHECK(w.states() == "");
  CHECK_THROWS_WITH_AS((supervised_tree{w.run.system(), "mall", none}),
                       doctest::Contains("the builder of the tree 'mall' is an empty function"),
                       bad_result);
}
