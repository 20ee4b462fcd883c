// SPDX-License-Identifier: BSD-3-Clause
// Dynamic supervisors, OTP's simple_one_for_one.
#include "stage.hpp"

#include <doctest/doctest.h>

using namespace coppice;
using namespace stage;

namespace {

dynamic_options with(child_options child, supervisor_spec rules = patient({})) {
  return {.child = std::move(child), .supervisor = rules};
}
std::vector<dynamic_options> under_both_rules(const child_options& child = {}) {
  return {with(child, patient({})), with(child, patient(otp))};
}

/// Is made of something that all share, and of the event that asked for it.
struct order {
  std::string what;
  using reply = ref<question>;
};
class clerk : public actor<question, act> {
 public:
  clerk(diary* log, order o) : log_(log), order_(std::move(o)) {
    log_->add(order_.what + std::to_string(incarnation()));
  }
  answer on(const question& q) { return {q.number, incarnation()}; }
  void on(const act&) { throw std::runtime_error("boom"); }

 private:
  diary* log_;
  order order_;
};

}  // namespace

// ---- how they start -----------------------------------------------------------------------------

TEST_CASE("a dynamic supervisor has no children at first and starts one for each event") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const auto& spec : under_both_rules()) {
      crew w{seed, spec};
      CHECK(w.states() == "");
      w.of("a")->start_takes = 100ms;
      auto started = w.run.begin_ask(w.staff, hire{w.of("a")});
      w.run.advance(99ms);
      CHECK_FALSE(started.answered());
      w.run.advance(2ms);
      CHECK(said(started) == "/shop/staff/1");
      CHECK(w.run.ask(w.add("b"), question{7})->number == 7);
      CHECK(w.call(which_child{"2"}) == "2 running#1");
      CHECK(w.log.take() == "a1 starts, a1 runs, b1 starts, b1 runs");
    }
  }
}

TEST_CASE("a dynamic child is made of what all share and its event, the same after a crash") {
  world w;
  dynamic_ref<order> desk;
  w.open([&](children& s) { desk = s.dynamic<clerk, order>("desk", &w.log); });
  const auto one = w.run.ask(desk, order{"tea"});
  const auto two = w.run.ask(desk, order{"ale"});
  REQUIRE(one);
  REQUIRE(two);
  kill(*one);
  w.run.run_until_idle();
  CHECK(w.log.take() == "tea1, ale1, tea2");
  CHECK(w.run.ask(*one, question{})->incarnation == 2);
}

TEST_CASE("a dynamic child that stops itself stays stopped, unless it is declared permanent") {
  crew by_default{1, with({.capacity = 100})}, chosen{1, with({.restart = permanent})};
  for (crew* const w : {&by_default, &chosen}) w->tell(w->add("a"), halt());
  CHECK(by_default.states() == "");
  CHECK(chosen.call(which_child{"1"}) == "1 running#2");
}

TEST_CASE("a dynamic child that is restarted keeps its number and its address") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const auto& spec : under_both_rules()) {
      crew w{seed, spec};
      w.add("a");
      const address b = w.add("b");
      w.tell(b, crash());
      CHECK(w.run.ask(b, question{})->incarnation == 2);
      CHECK(w.call(which_child{.child = b}) == "2 running#2");
      CHECK(w.call(which_child{"1"}) == "1 running#1");
      CHECK(w.told.brief.take() == "child_terminated 2#1 crashed");
    }
  }
}

TEST_CASE("a dynamic child whose start fails is answered why, and nothing is kept or tried") {
  for (auto spec : under_both_rules()) {
    spec.supervisor.intensity.restarts = 0;
    crew w{1, spec};
    fail_starts(*w.of("a"), 1);
    const auto failed = w.run.ask(w.staff, hire{w.of("a")});
    REQUIRE_FALSE(failed);
    CHECK(failed.error().message() ==
          "failed: the child could not be started: start_failed (at /shop/staff/1#1), because "
          "std::runtime_error: no start (at /shop/staff/1#1)");
    CHECK(w.states() == "");
    CHECK(w.told.brief.take() == "");
    CHECK(w.add("b").path() == "/shop/staff/2");
  }
}

TEST_CASE(
    "a dynamic child whose start takes too long fails; one that is restarted is tried again") {
  for (const auto& spec : under_both_rules({.start_deadline = 100ms})) {
    crew w{1, spec};
    w.of("a")->start_takes = 1s;
    CHECK(w.ask(w.staff, hire{w.of("a")}) == "failed");
    CHECK(w.states() == "");
    const address b = w.add("b");
    w.of("b")->start_takes = 1s;
    w.tell(b, crash());
    w.of("b")->start_takes = 0ms;
    w.run.advance(200ms);
    CHECK(w.run.ask(b, question{})->incarnation == 3);
    CHECK(w.told.brief.take() == "child_terminated 2#1 crashed, start_error 2#2 start_failed");
  }
}

TEST_CASE("a dynamic supervisor takes no more children than it may have") {
  dynamic_options spec;
  spec.max_children = 2;
  crew w{1, spec};
  const address a = w.add("a");
  w.add("b");
  const auto refused = w.run.ask(w.staff, hire{w.of("c")});
  CHECK(refused.error().message() ==
        "limit: it has 2 children, and may not have more (at /shop/staff)");
  CHECK(w.call(terminate_child{.child = a}) == "done");
  CHECK(w.add("c").path() == "/shop/staff/3");
}

TEST_CASE("the strategy simple_one_for_one is not chosen by hand") {
  world w;
  w.open([](children& s) { s.strategy(strategy::simple_one_for_one); });
  CHECK(w.ended() ==
        "start_failed: the children could not be built (at /shop#1), because invalid, because the "
        "strategy simple_one_for_one is for children made from a template: add them with "
        "children::dynamic (at /shop)");
}

// ---- how they end -------------------------------------------------------------------------------

TEST_CASE("a dynamic child that ends for good is forgotten, whatever its restart type") {
  struct row {
    coppice::restart type;
    act how;
    std::string states, reports;
  };
  const row table[] = {
      {permanent, halt(), "1 running#2", "child_terminated 1#1 normal"},
      {permanent, crash(), "1 running#2", "child_terminated 1#1 crashed"},
      {transient, halt(), "", ""},
      {transient, halt(exit_reason::shutdown("x")), "", ""},
      {transient, crash(), "1 running#2", "child_terminated 1#1 crashed"},
      {temporary, halt(), "", ""},
      {temporary, crash(), "", "child_terminated 1#1 crashed"},
  };
  for (const row& r : table)
    for (const auto seed : seeds)
      for (const auto& spec : under_both_rules({.restart = r.type})) {
        CAPTURE(seed);
        crew w{seed, spec};
        const address a = w.add("a");
        w.tell(a, r.how);
        CHECK(w.states() == r.states);
        CHECK(w.told.brief.take() == r.reports);
        if (r.states.empty()) CHECK(w.run.ask(a, question{}).error().code() == errc::gone);
      }
}

TEST_CASE("numbers of dynamic children are never used again") {
  for (const auto& spec : under_both_rules({.restart = temporary})) {
    crew w{1, spec};
    for (int i = 1; i <= 5; ++i) {
      const address a = w.add("a");
      CHECK(a.path() == "/shop/staff/" + std::to_string(i));
      w.tell(a, i % 2 ? halt() : crash());
    }
    CHECK(w.states() == "");
    kill(w.staff);
    w.run.run_until_idle();
    CHECK(w.add("b").path() == "/shop/staff/6");
  }
}

TEST_CASE("dynamic children stop side by side: twenty that take 100 ms each take 100 ms") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    crew w{seed};
    for (int i = 0; i < 20; ++i) {
      const std::string name = "x" + std::to_string(i);
      w.of(name)->stop_takes = 100ms;
      w.add(name);
    }
    w.stop();
    w.run.advance(99ms);
    CHECK(w.alive == 20);
    w.run.advance(2ms);
    CHECK(w.alive == 0);
    CHECK(w.ended() == "shutdown");
  }
}

TEST_CASE("dynamic children that do not stop in time are killed at one and the same time") {
  crew w{1, with({.shutdown = 500ms})};
  for (int i = 0; i < 10; ++i) {
    const std::string name = "x" + std::to_string(i);
    w.of(name)->stop_takes = i < 5 ? 100ms : 1h;
    w.add(name);
  }
  w.stop();
  w.run.advance(101ms);
  CHECK(w.alive == 5);
  w.run.advance(398ms);
  CHECK(w.alive == 5);
  w.run.advance(2ms);
  CHECK(w.alive == 0);
  CHECK(w.ended() == "shutdown");
}

TEST_CASE("a dynamic supervisor that gives up stops all children side by side") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (auto spec : under_both_rules()) {
      spec.supervisor.intensity.restarts = 1;
      crew w{seed, spec};
      const address a = w.add("a");
      for (const char* name : {"b", "c"}) {
        w.of(name)->stop_takes = 100ms;
        w.add(name);
      }
      w.tell(a, crash());
      w.tell(a, crash());
      CHECK(w.alive == 2);
      w.run.advance(101ms);
      CHECK(w.alive == 0);
      CHECK(w.world::states(w.shop) == "staff running#2");
      CHECK(w.told.brief.take() ==
            (spec.supervisor.serial
                 ? "child_terminated 1#1 crashed, child_terminated 1#2 crashed, shutdown 1#2 "
                   "exhausted, child_terminated staff#1 shutdown"
                 : "child_terminated 1#1 crashed, child_terminated 1#2 crashed, shutdown 1#2 "
                   "exhausted, child_terminated staff#1 exhausted"));
    }
  }
}

TEST_CASE("dynamic children end with their supervisor's incarnation") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    crew w{seed};
    const address a = w.add("a");
    kill(w.staff);
    w.run.run_until_idle();
    CHECK(w.world::states(w.shop) == "staff running#2");
    CHECK(w.states() == "");
    CHECK(w.run.ask(a, question{}).error().code() == errc::gone);
    CHECK(w.alive == 0);
    CHECK(w.add("b").path() == "/shop/staff/2");
  }
}

// ---- calls --------------------------------------------------------------------------------------

TEST_CASE("a dynamic child is terminated by its number or a ref, and is gone then") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const auto type : {permanent, transient, temporary})
      for (const auto& spec : under_both_rules({.restart = type})) {
        crew w{seed, spec};
        const address a = w.add("a"), b = w.add("b");
        CHECK(w.call(terminate_child{"1"}) == "done");
        CHECK(w.call(terminate_child{.child = b}) == "done");
        CHECK(w.states() == "");
        CHECK(w.run.ask(a, question{}).error().code() == errc::gone);
        CHECK(w.run.ask(b, question{}).error().code() == errc::gone);
        CHECK(w.told.brief.take() == "");
      }
  }
}

TEST_CASE("terminating a dynamic child that has ended is done; one that never was is not_found") {
  for (const auto& spec : under_both_rules({.restart = temporary})) {
    crew w{1, spec};
    const address a = w.add("a");
    const auto stranger = w.run.system().spawn<worker>({.id = "1"}, w.of("x"));
    w.tell(a, halt());
    CHECK(w.call(terminate_child{"1"}) == "done");
    CHECK(w.call(terminate_child{.child = a}) == "done");
    CHECK(w.call(terminate_child{"2"}) == "not_found");
    CHECK(w.call(terminate_child{"0"}) == "not_found");
    CHECK(w.call(terminate_child{"01"}) == "not_found");
    CHECK(w.call(terminate_child{"x"}) == "not_found");
    CHECK(w.call(terminate_child{.child = stranger}) == "not_found");
    CHECK(w.run.ask(stranger, question{7})->number == 7);
  }
}

TEST_CASE("a dynamic child that is restarting is cancelled and forgotten by terminate_child") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const auto& spec : under_both_rules()) {
      crew w{seed, spec};
      const address a = w.add("a");
      later<which_child> seen;
      later<count_children> counted;
      later<terminate_child> terminated;
      fail_start_and(*w.of("a"), [&] {
        seen = w.run.begin_ask(w.staff, which_child{"1"});
        counted = w.run.begin_ask(w.staff, count_children{});
        terminated = w.run.begin_ask(w.staff, terminate_child{.child = a});
      });
      w.tell(a, crash());
      CHECK(said(seen) == "1 restarting#2");
      CHECK(said(counted) == "1 specs, 0 active, 0 supervisors, 1 workers");
      CHECK(said(terminated) == "done");
      CHECK(w.states() == "");
      CHECK(w.run.ask(a, question{}).error().code() == errc::gone);
    }
  }
}

TEST_CASE("restart, delete and start by spec are refused by a dynamic supervisor") {
  for (const auto& spec : under_both_rules()) {
    crew w{1, spec};
    const address a = w.add("a");
    const char* why =
        "simple_one_for_one: a dynamic supervisor's children are started by asking it with its "
        "start event, and are removed when they end (at /shop/staff)";
    CHECK(w.run.ask(w.staff, restart_child{"1"}).error().message() == why);
    CHECK(w.run.ask(w.staff, delete_child{.child = a}).error().message() == why);
    CHECK(w.run.ask(w.staff, start_child<worker>({.id = "b"}, w.of("b"))).error().message() == why);
    CHECK(w.states() == "1 running#1");
  }
}

TEST_CASE("get_childspec of a dynamic child is its template, also when it has ended") {
  const child_options like{.restart = transient, .shutdown = 3s, .capacity = 17};
  for (const auto& spec : under_both_rules(like)) {
    crew w{1, spec};
    const address a = w.add("a");
    child_options expected = like;
    expected.id = "1";
    CHECK(*w.run.ask(w.staff, get_childspec{"1"}) == expected);
    CHECK(*w.run.ask(w.staff, get_childspec{.child = a}) == expected);
    w.tell(a, halt());
    CHECK(w.run.ask(w.staff, get_childspec{"1"})->capacity == 17);
    CHECK(w.run.ask(w.staff, get_childspec{.child = a})->capacity == 17);
    CHECK(w.call(get_childspec{"2"}) == "not_found");
    CHECK(w.call(which_child{.child = a}) == "not_found");
  }
}

TEST_CASE("a dynamic supervisor counts one spec, and its children as workers") {
  for (const auto& spec : under_both_rules({.restart = temporary})) {
    crew w{1, spec};
    CHECK(w.call(count_children{}) == "1 specs, 0 active, 0 supervisors, 0 workers");
    w.add("a");
    const address b = w.add("b");
    CHECK(w.call(count_children{}) == "1 specs, 2 active, 0 supervisors, 2 workers");
    CHECK(w.call(which_children{}) ==
          (spec.supervisor.serial ? "2 running#1, 1 running#1" : "1 running#1, 2 running#1"));
    w.tell(b, crash());
    CHECK(w.call(count_children{}) == "1 specs, 1 active, 0 supervisors, 1 workers");
  }
}

TEST_CASE(
    "under otp a dynamic supervisor starts one child after the other, by default all at once") {
  for (const auto& spec : under_both_rules()) {
    crew w{1, spec};
    for (const char* name : {"a", "b", "c"}) {
      w.of(name)->start_takes = 100ms;
      w.run.begin_ask(w.staff, hire{w.of(name)});
    }
    w.run.advance(101ms);
    w.log.take();
    w.run.advance(250ms);
    CHECK(w.log.take() == (spec.supervisor.serial ? "b1 runs, c1 starts, c1 runs" : ""));
    CHECK(w.rows(w.staff).size() == 3);
  }
}

// ---- supervisors as dynamic children ------------------------------------------------------------

namespace {

/// Opens a branch of the shop: a supervisor with a till for each name.
struct open_branch {
  std::vector<habit_ptr> tills;
  using reply = supervisor_ref;
};

struct branches : world {
  explicit branches(std::uint64_t seed, dynamic_options spec = with({})) : world(seed) {
    spec.own.id = "branches";
    open([this, spec](children& s) {
      s.intensity(100, 5s);
      shop = s.self();
      all = s.dynamic<open_branch>(spec, [this](children& b, const open_branch& o) {
        ++builds;
        b.intensity(0, 1s);
        for (const auto& h : o.tills) tills[h->name] = b.add<worker>(h->name, h);
      });
    });
  }
  supervisor_ref add(const std::string& till, const std::string& another) {
    const auto added = run.ask(all, open_branch{{habits(till), habits(another)}});
    return added ? *added : supervisor_ref{};
  }
  supervisor_ref shop;
  dynamic_ref<open_branch> all;
  std::map<std::string, address> tills;
  int builds = 0;
};

}  // namespace

TEST_CASE("a dynamic supervisor's children may be supervisors, each built from its event") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const auto& spec : under_both_rules()) {
      branches w{seed, spec};
      const auto one = w.add("a", "b"), two = w.add("c", "d");
      CHECK(one.path() == "/shop/branches/1");
      CHECK(w.states(one) == "a running#1, b running#1");
      CHECK(w.tills["d"].path() == "/shop/branches/2/d");
      CHECK(w.ask(w.all, count_children{}) == "1 specs, 2 active, 2 supervisors, 0 workers");
      const auto row = w.run.ask(w.all, which_child{.child = two});
      REQUIRE(row);
      CHECK(row->type == "supervisor");
      CHECK(row->kind == child_kind::supervisor);
      CHECK(w.run.ask(w.all, get_childspec{"1"})->shutdown == infinity);
    }
  }
}

TEST_CASE("a supervisor that is a dynamic child is restarted from the same event") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const auto& spec : under_both_rules()) {
      branches w{seed, spec};
      const auto one = w.add("a", "b"), two = w.add("c", "d");
      const address a = w.tills["a"];
      w.tell(a, crash());
      CHECK(w.ask(w.all, which_child{"1"}) == "1 running#2");
      CHECK(w.ask(w.all, which_child{"2"}) == "2 running#1");
      CHECK(w.states(one) == "a running#2, b running#2");
      CHECK(w.run.ask(a, question{})->incarnation == 2);
      CHECK(w.builds == 3);
      CHECK(w.alive == 4);
    }
  }
}

TEST_CASE("a supervisor that is a dynamic child is terminated with all that is in it") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const auto& spec : under_both_rules()) {
      branches w{seed, spec};
      const auto one = w.add("a", "b"), two = w.add("c", "d");
      const address a = w.tills["a"];
      w.log.take();
      CHECK(w.ask(w.all, terminate_child{.child = one}) == "done");
      CHECK(w.log.take() == "b1 stops, b1 ends, a1 stops, a1 ends");
      CHECK(w.run.ask(a, question{}).error().code() == errc::gone);
      CHECK(w.ask(one, count_children{}) == "gone");
      CHECK(w.states(two) == "c running#1, d running#1");
      w.stop();
      CHECK(w.alive == 0);
      CHECK(w.ended() == "shutdown");
    }
  }
}

TEST_CASE("a supervisor that is a dynamic child and cannot start is answered why, and is gone") {
  branches w{1};
  const auto bad = w.habits("bad");
  fail_starts(*bad, 1);
  const auto failed = w.run.ask(w.all, open_branch{{w.habits("a"), bad}});
  REQUIRE_FALSE(failed);
  CHECK(failed.error().code() == errc::failed);
  CHECK(failed.error().message().find("failed to start child bad") != std::string::npos);
  CHECK(w.states(w.shop) == "branches running#1");
  CHECK(w.ask(w.all, count_children{}) == "1 specs, 0 active, 0 supervisors, 0 workers");
  CHECK(w.alive == 0);
}

TEST_CASE("a new child has all its time, although one that has gone had less left of it") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    crew w{seed,
           {.child = {.backoff = {.initial_delay = 10s, .max_delay = 10s, .max_attempts = 1}}}};
    w.tell(w.add("a"), crash());
    w.run.advance(3s);  // of 5 s for its start, and of 5 s at least for its pause
    CHECK(w.call(terminate_child{"1"}) == "done");
    w.of("b")->start_takes = 3s;
    auto started = w.run.begin_ask(w.staff, hire{w.of("b")}, 10s);
    w.run.advance(3001ms);
    REQUIRE(started.answered());
    const auto b = started.take();
    REQUIRE(b);
    w.tell(*b, crash());
    w.run.advance(4999ms);
    CHECK(w.states() == "2 restarting#1");
  }
}
