// SPDX-License-Identifier: BSD-3-Clause
// Restarts with pauses, and children that are parked: what holds for them and for all around them.
#include "stage.hpp"

#include <doctest/doctest.h>

#include <coppice/actors/outside.hpp>

using namespace coppice;
using namespace stage;

namespace {

/// Pauses of 100, 200 and 400 ms, each cut to no less than its half, and nothing after them.
constexpr retry_options three_tries{.initial_delay = 100ms, .max_delay = 400ms, .max_attempts = 3};

child_options with_pauses(std::string id, bool park = false, retry_options how = three_tries) {
  return {.id = std::move(id), .backoff = how, .park = park};
}

/// One restart that a supervisor counts is too many.
supervisor_spec strict(strategy how = one_for_one) {
  return {.strategy = how, .intensity = {0, 5s}};
}

/// Keeps what is told of children with a backoff: `waits a#1 (1)`.
struct told_pauses : reports {
  void on_backoff(backoff_step step, const missing_child& c) noexcept override {
    const char* names[] = {"waits ", "parked ", "runs again "};
    pauses.add(names[static_cast<int>(step)] + c.path.substr(c.path.rfind('/') + 1) + '#' +
               std::to_string(c.incarnation) + " (" + std::to_string(c.failed_in_a_row) + ')');
  }
  diary pauses;
};

std::string sentence(const result<void>& r) { return r ? "" : r.error().message(); }

}  // namespace

TEST_CASE("a child with a backoff is started again after a pause, at no cost to its supervisor") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    family w{seed, strict(), {with_pauses("a"), {.id = "b"}}};
    for (const milliseconds whole : {100ms, 200ms, 400ms}) {
      w.tell(w.at["a"], crash());
      CHECK(w.states().starts_with("a restarting#"));
      w.log.take();
      w.run.advance(whole / 2 - 1ms);
      CHECK(w.log.take() == "");
      w.run.advance(whole - whole / 2 + 1ms);
      CHECK(w.states().starts_with("a running#"));
    }
    CHECK(w.ended() == "has not ended");
    CHECK(w.states().ends_with("b running#1"));
    w.tell(w.at["a"], crash());
    CHECK(w.ended().starts_with(
        "exhausted: child a has failed 4 times in a row, and its backoff allows 3 tries"));
    CHECK(w.ended().find("boom") != std::string::npos);
    CHECK(w.ended().find("`.park = true`") != std::string::npos);
  }
}

TEST_CASE("pauses are as long for one seed as ever, and differ from child to child") {
  const auto back_after = [](std::uint64_t seed, const std::string& id) {
    family w{seed, strict(), {with_pauses("a"), with_pauses("b"), with_pauses("c")}};
    w.tell(w.at[id], crash());
    const auto then = w.run.now();
    while (w.states().find("restarting") != std::string::npos) w.run.advance(1ms);
    return w.run.now() - then;
  };
  CHECK(back_after(1, "a") == back_after(1, "a"));
  const auto a = back_after(1, "a"), b = back_after(1, "b"), c = back_after(1, "c");
  CHECK_FALSE((a == b && b == c));
}

TEST_CASE("failures are in a row until an incarnation has handled an event or has run for `most`") {
  family w{1, strict(), {with_pauses("a")}};
  const auto fail_and_wait = [&] {
    w.tell(w.at["a"], crash());
    w.run.advance(400ms);
    REQUIRE(w.states().starts_with("a running#"));
  };
  const auto in_a_row = [&] {
    w.tell(w.at["a"], crash());
    const auto n = w.rows(w.self).front().failed_in_a_row;
    w.run.advance(400ms);
    return n;
  };
  fail_and_wait();
  fail_and_wait();
  CHECK(in_a_row() == 3);
  CHECK(w.ask(w.at["a"], question{1}) == "1 from #4");
  CHECK(w.ask(w.at["a"], question{2}) == "2 from #4");
  CHECK(in_a_row() == 1);
  CHECK(in_a_row() == 2);
  w.run.advance(401ms);
  CHECK(in_a_row() == 1);
}

TEST_CASE("what a child had begun when it failed does not end its row, however much that was") {
  struct fetch {};
  struct client : actor<interleaved<fetch>> {
    task<> on(const fetch&) {
      auto connecting = pause(1ms);
      co_await connecting;
      throw std::runtime_error("connection refused");
    }
  };
  world w;
  client::address a;
  w.open([&](children& s) { a = s.add<client>(with_pauses("a", true)); });
  for (int failures = 1; failures <= 4; ++failures) {
    for (int n = 0; n < 5; ++n) w.run.send(a, fetch{});
    w.run.advance(2ms);
    REQUIRE(w.tree->missing().size() == 1);
    CHECK(w.tree->missing()[0].failed_in_a_row == failures);
    if (failures < 4) w.run.advance(400ms);
  }
  CHECK(w.tree->missing()[0].parked);
}

TEST_CASE("what is sent to a child that waits for its restart waits too, over failed starts") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    family w{seed, strict(), {with_pauses("a")}};
    w.tell(w.at["a"], crash());
    fail_starts(*w.of("a"), 2);
    auto patient = w.run.begin_ask(w.at["a"], question{7}, 10s);
    auto hasty = w.run.begin_ask(w.at["a"], question{8}, 40ms);
    w.run.advance(300ms);
    CHECK_FALSE(patient.answered());
    w.run.advance(400ms);
    CHECK(said(patient) == "7 from #4");
    CHECK(said(hasty) == "expired");
    CHECK(w.states() == "a running#4");
  }
}

TEST_CASE("a child that rejects while it is restarted does so during its pause") {
  child_options rejecting = with_pauses("a");
  rejecting.reject_while_restarting = true;
  family w{1, strict(), {rejecting}};
  w.tell(w.at["a"], crash());
  CHECK(w.ask(w.at["a"], question{}) == "restarting");
  w.run.advance(100ms);
  CHECK(w.run.ask(w.at["a"], question{3}));
}

TEST_CASE("a group is stopped at once, in reverse, and started in order after the pause") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    for (const auto how : {one_for_all, rest_for_one}) {
      family w{seed, strict(how), {{.id = "a"}, with_pauses("b"), {.id = "c"}, {.id = "d"}}};
      w.of("c")->stop_takes = 1s;  // the pause begins only then
      w.tell(w.at["b"], crash());
      w.run.advance(1001ms);
      const bool all = how == one_for_all;
      CHECK(w.log.take() == "b1 stops, b1 ends, d1 stops, d1 ends, c1 stops, c1 stopped, c1 ends" +
                                std::string{all ? ", a1 stops, a1 ends" : ""});
      w.run.advance(49ms);
      CHECK(w.log.take() == "");
      auto meanwhile = w.run.begin_ask(w.at["d"], question{4});
      w.run.advance(51ms);
      CHECK(w.log.take() == std::string{all ? "a2 starts, a2 runs, " : ""} +
                                "b2 starts, b2 runs, c2 starts, c2 runs, d2 starts, d2 runs");
      CHECK(meanwhile.answered());
      CHECK(meanwhile.take());
      CHECK(w.ended() == "has not ended");
    }
  }
}

TEST_CASE("what a group had not handled when it went down is dropped, as in every group restart") {
  family w{1, strict(one_for_all), {{.id = "a"}, with_pauses("b")}};
  w.run.send(w.at["a"], linger{1h});
  w.run.run_until_idle();
  auto before = w.run.begin_ask(w.at["a"], question{}, 24h);
  kill(w.at["b"]);
  w.run.advance(6s);
  CHECK(said(before) == "restarting");
  CHECK(w.states() == "a running#2, b running#2");
}

TEST_CASE("a child that waits is started at once with a group that is restarted before it") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    family w{seed, patient({}, rest_for_one), {{.id = "a"}, with_pauses("b"), {.id = "c"}}};
    w.tell(w.at["b"], crash());
    CHECK(w.states() == "a running#1, b restarting#1, c stopped#1");
    w.tell(w.at["a"], crash());
    CHECK(w.states() == "a running#2, b running#2, c running#2");
    w.tell(w.at["b"], crash());
    CHECK(w.rows(w.self)[1].failed_in_a_row == 2);  // its row has gone on
    w.run.advance(1s);
    CHECK(w.states() == "a running#2, b running#3, c running#3");
  }
}

TEST_CASE("no call waits for a pause: terminate_child cancels it, others say restarting") {
  for (const auto& rules : both_rules()) {
    CAPTURE(rules.serial);
    family w{1, rules, {with_pauses("a"), {.id = "b"}}};
    w.tell(w.at["a"], crash());
    const auto then = w.run.now();
    CHECK(w.call(restart_child{"a"}) == "restarting");
    CHECK(w.call(delete_child{"a"}) == "restarting");
    CHECK(w.call(w.hiring({.id = "a"})) == "already_present");
    CHECK(w.call(w.hiring({.id = "c"})) == "c#1 runs");
    CHECK(w.call(terminate_child{"a"}) == "done");
    CHECK(w.run.now() == then);
    w.run.advance(1min);
    CHECK(w.call(which_child{"a"}) == "a stopped#1");
    CHECK(w.ask(w.at["a"], question{}) == "stopped");
    CHECK(w.call(restart_child{"a"}) == "a#2 runs");
  }
}

TEST_CASE("under otp a restart after a pause comes in its turn") {
  family w{1, patient(otp), {with_pauses("a"), {.id = "b"}}};
  w.of("b")->stop_takes = 1s;
  w.tell(w.at["a"], crash());
  auto stopped = w.run.begin_ask(w.self, terminate_child{"b"});
  w.run.advance(999ms);
  CHECK(w.log.take() == "a1 stops, a1 ends, b1 stops");
  w.run.advance(2ms);
  CHECK(said(stopped) == "done");
  CHECK(w.log.take() == "b1 stopped, b1 ends, a2 starts, a2 runs");
}

TEST_CASE("a supervisor that is stopped or killed while a child waits ends at once") {
  for (const bool killed : {false, true}) {
    family w{1, strict(), {with_pauses("a", true), with_pauses("b")}};
    w.tell(w.at["a"], crash());
    w.tell(w.at["b"], crash());
    if (killed) kill(w.self);
    else w.tree->request_stop();
    w.run.run_until_idle();
    CHECK(w.ended() == (killed ? "killed" : "shutdown"));
    CHECK(w.tree->missing().empty());
    w.run.advance(1h);
    CHECK(w.alive == 0);
  }
}

TEST_CASE("a significant child that waits is there; so is one that waits behind another") {
  supervisor_spec rules = strict(rest_for_one);
  rules.auto_shutdown = auto_shutdown::all_significant;
  const auto significant = [](child_options spec) {
    spec.restart = transient;
    spec.significant = true;
    return spec;
  };
  family w{1, rules, {significant({.id = "a"}), with_pauses("b"), significant({.id = "c"})}};
  w.tell(w.at["b"], crash());
  CHECK(w.states() == "a running#1, b restarting#1, c stopped#1");
  w.tell(w.at["a"], halt());
  CHECK(w.ended() == "has not ended");
  w.run.advance(100ms);
  CHECK(w.states() == "a stopped#1, b running#2, c running#2");
  w.tell(w.at["c"], halt());
  CHECK(w.ended().starts_with("shutdown"));
}

TEST_CASE("a first start that fails is tried again, and the supervisor's start goes on") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    family alone{seed};
    fail_starts(*alone.of("b"), 2);
    alone.open_with(strict(), {{.id = "a"}, with_pauses("b"), {.id = "c"}});
    CHECK(alone.tree->up());
    CHECK(alone.states() == "a running#1, b restarting#1, c running#1");
    alone.run.advance(300ms);
    CHECK(alone.states() == "a running#1, b running#3, c running#1");

    family row{seed};
    fail_starts(*row.of("b"), 2);
    row.open_with(strict(rest_for_one), {{.id = "a"}, with_pauses("b"), {.id = "c"}});
    CHECK(row.tree->up());
    CHECK(row.states() == "a running#1, b restarting#1, c stopped#0");
    auto waits = row.run.begin_ask(row.at["c"], question{5});
    row.run.advance(300ms);
    CHECK(row.states() == "a running#1, b running#3, c running#1");
    CHECK(waits.answered());
    CHECK(waits.take());
  }
}

TEST_CASE("a pause that ends while others still start is kept until they have") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    family w{seed};
    fail_starts(*w.of("a"), 1);
    w.of("b")->start_takes = 2s;
    w.open_with(strict(), {with_pauses("a"), {.id = "b"}});
    w.run.advance(1999ms);
    CHECK_FALSE(w.tree->up());
    w.run.advance(2ms);
    CHECK(w.states() == "a running#2, b running#1");
  }
}

TEST_CASE("a start by a call that fails is answered, and not tried again") {
  family w{1, strict(), {{.id = "a"}}};
  fail_starts(*w.of("b"), 1);
  CHECK(w.call(w.hiring(with_pauses("b"))) == "failed");
  w.run.advance(1min);
  CHECK(w.states() == "a running#1");
}

TEST_CASE("a child whose tries are used up is parked: all that is sent to it is told so at once") {
  for (const auto seed : seeds) {
    CAPTURE(seed);
    family w{seed, strict(), {with_pauses("a", true), {.id = "b"}}};
    fail_starts(*w.of("a"), 5);
    w.tell(w.at["a"], crash());
    w.run.send(w.at["a"], halt());
    auto waited = w.run.begin_ask(w.at["a"], question{}, 10s);
    w.run.advance(350ms - 1ms);
    CHECK_FALSE(waited.answered());
    w.run.advance(351ms);
    CHECK(said(waited) == "parked");
    CHECK(w.dead(dead_letter_reason::parked) == 1);
    CHECK(w.states() == "a parked#4, b running#1");

    const auto refused = w.run.ask(w.at["a"], question{});
    REQUIRE_FALSE(refused);
    CHECK(refused.error().code() == errc::parked);
    CHECK(refused.error().not_executed());
    CHECK(refused.error().message().find("is parked") != std::string::npos);
    CHECK_FALSE(w.run.offer(w.at["a"], halt()));
    w.run.send(w.at["a"], halt());
    CHECK(w.dead(dead_letter_reason::parked) == 2);

    w.run.advance(1200ms);  // tried at least every 400 ms, until a start succeeds
    CHECK(w.run.ask(w.at["a"], question{}));
    CHECK(w.states() == "a running#7, b running#1");
    CHECK(w.ended() == "has not ended");
  }
}

TEST_CASE("restart_child tries a parked child now; if that fails it stays parked") {
  family w{1,
           strict(),
           {with_pauses("a", true, {.initial_delay = 1ms, .max_delay = 1h, .max_attempts = 1})}};
  fail_starts(*w.of("a"), 2);
  w.tell(w.at["a"], crash());
  w.run.advance(1ms);
  CHECK(w.states() == "a parked#2");
  const auto refused = w.run.ask(w.self, delete_child{"a"});
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code() == errc::restarting);
  CHECK(refused.error().message().find("or terminate it") != std::string::npos);
  CHECK(w.call(restart_child{"a"}) == "failed");
  CHECK(w.states() == "a parked#3");
  CHECK(w.ask(w.at["a"], question{}) == "parked");
  CHECK(w.call(restart_child{"a"}) == "a#4 runs");
  CHECK(w.tree->missing().empty());
  w.tell(w.at["a"], crash());  // it had been of no use: the row goes on
  CHECK(w.states() == "a parked#4");
  CHECK(w.call(terminate_child{"a"}) == "done");
  CHECK(w.ask(w.at["a"], question{}) == "stopped");
  w.run.advance(2h);
  CHECK(w.states() == "a stopped#4");
}

TEST_CASE("a supervisor may be parked, with all that is below it, and comes back whole") {
  world w;
  address a;
  bool away = false;
  w.open([&](children& shop) {
    shop.supervise({.id = "desk", .backoff = {1ms, 1s, 1}, .park = true}, [&](children& desk) {
      if (away) throw std::runtime_error("no desk");
      desk.intensity(0, 5s);
      a = desk.add<worker>("a", w.habits("a"));
    });
  });
  away = true;
  w.tell(a, crash());
  auto waits = w.run.begin_ask(a, question{});
  CHECK(w.states(supervisor_of(supervisor_of(a))) == "desk restarting#1");
  w.run.advance(1ms);
  CHECK(w.states(supervisor_of(supervisor_of(a))) == "desk parked#2");
  CHECK(said(waits) == "parked");
  CHECK(w.ask(a, question{}) == "parked");
  away = false;
  w.run.advance(1s);
  CHECK(w.run.ask(a, question{}));
}

TEST_CASE("what is sent below a supervisor that waits for its restart is handled after it") {
  world w;
  address a;
  w.open([&](children& shop) {
    shop.supervise({.id = "desk", .backoff = {}}, [&](children& desk) {
      desk.intensity(0, 5s);
      a = desk.add<worker>("a", w.habits("a"));
    });
  });
  w.tell(a, crash());
  auto waits = w.run.begin_ask(a, question{6});
  w.run.advance(49ms);
  CHECK_FALSE(waits.answered());
  w.run.advance(52ms);
  REQUIRE(waits.answered());
  CHECK(waits.take());
}

TEST_CASE("a level above gives up too if its period is as long as the tries below it take") {
  for (const auto period : {5s, 600s}) {
    CAPTURE(period.count());
    world w;
    const auto a = w.habits("a");
    fail_starts(*a, 1'000'000);
    w.open([&](children& shop) {
      shop.intensity(3, period);
      shop.supervise("desk",
                     [a](children& desk) { desk.add<worker>({.id = "a", .backoff = {}}, a); });
    });
    w.run.advance(10min);
    CHECK(w.ended().starts_with(period == 5s ? "has not ended" : "exhausted"));
  }
}

TEST_CASE("a supervisor that ends takes its own missing children from the list, and no others") {
  world w;
  std::vector<address> all(2);
  std::vector<supervisor_ref> desks(2);
  w.open([&](children& shop) {
    for (std::size_t i = 0; i < 2; ++i)
      desks[i] = shop.supervise("desk-" + std::to_string(i), [&, i](children& desk) {
        all[i] = desk.add<worker>(with_pauses("a"), w.habits("a"));
      });
  });
  for (const address& a : all) w.tell(a, crash());
  CHECK(w.tree->missing().size() == 2);
  kill(desks[0]);
  w.run.run_until_idle();
  REQUIRE(w.tree->missing().size() == 1);
  CHECK(w.tree->missing()[0].path == "/shop/desk-1/a");
}

TEST_CASE("a dynamic child may have a backoff and be parked; terminate_child forgets it") {
  crew w{1, {.child = {.backoff = three_tries, .park = true}, .supervisor = strict()}};
  const address a = w.add("a");
  fail_starts(*w.of("a"), 100);
  w.tell(a, crash());
  CHECK(w.states() == "1 restarting#1");
  w.run.advance(2s);
  CHECK(w.states().starts_with("1 parked#"));
  CHECK(w.call(count_children{}) == "1 specs, 0 active, 0 supervisors, 1 workers");
  CHECK(w.call(terminate_child{"1"}) == "done");
  CHECK(w.states() == "");
  CHECK(w.ask(a, question{}) == "gone");
}

TEST_CASE("the tree, its missing children and the reports say who waits, for how long and why") {
  told_pauses told;
  family w;
  fail_starts(*w.of("a"), 0);
  supervisor_ref self;
  address a;
  const auto tree = std::make_unique<supervised_tree>(
      w.run.system(), "shop",
      [&](children& s) {
        self = s.self();
        a = s.add<worker>(
            with_pauses("a", true, {.initial_delay = 4s, .max_delay = 4s, .max_attempts = 1}),
            w.of("a"));
      },
      &told);
  w.run.run_until_idle();
  w.tell(a, crash());
  w.run.advance(1s);
  const child_info row = w.rows(self).front();
  CHECK(row.failed_in_a_row == 1);
  CHECK(row.away == 1s);
  REQUIRE(row.next_attempt);
  CHECK(*row.next_attempt >= 1s);
  CHECK(*row.next_attempt <= 3s);

  auto missing = tree->missing();
  REQUIRE(missing.size() == 1);
  CHECK(missing[0].path == "/shop/a");
  CHECK(missing[0].may_be_parked);
  CHECK_FALSE(missing[0].parked);
  CHECK(missing[0].next_attempt == *row.next_attempt);
  missing[0].next_attempt = 3200ms;
  CHECK(to_text(missing[0]) ==
        "/shop/a waits 3.2 s for its restart (1st failure in a row): " + row.last_reason);
  tree_node node = as_tree_node(row, "/shop");
  node.next_attempt = 3200ms;
  CHECK(to_text(node).find("waits 3.2 s for its restart (1st failure in a row): crashed") !=
        std::string::npos);
  CHECK(to_json(node).find(R"("failed_in_a_row":1,"away_ms":1000)") != std::string::npos);

  w.run.advance(3s);
  w.tell(a, crash());
  CHECK(tree->missing().at(0).parked);
  fail_starts(*w.of("a"), 1);
  w.run.advance(8s);
  CHECK(tree->missing().empty());
  CHECK(told.pauses.take() ==
        "waits a#1 (1), runs again a#1 (1), parked a#2 (2), runs again a#3 (3)");
  node.state = "parked";
  node.failed_in_a_row = 12;
  CHECK(to_text(node).find("is parked, tried again in 3.2 s (12th failure in a row): crashed") !=
        std::string::npos);
  tree->request_stop();
  w.run.run_until_idle();
}

TEST_CASE("a parked child leaves the memory of others' failures alone") {
  family w{1, patient({}), {with_pauses("a", true, {1ms, 1ms, 1}), {.id = "b"}}};
  w.tell(w.at["b"], crash());
  fail_starts(*w.of("a"), 1'000'000);
  w.tell(w.at["a"], crash());
  w.run.advance(1s);
  const auto listed = w.run.ask(w.self, which_children{});
  REQUIRE(listed);
  CHECK(listed->failures.front().id == "b");
}

TEST_CASE("a backoff that cannot be meant is refused with what to change") {
  const auto spec = [](retry_options how) {
    return sentence(validate(child_options{.id = "a", .backoff = how}));
  };
  CHECK(spec({}) == "");
  CHECK(spec({1ms, 1ms, 1}) == "");
  CHECK(spec({1h, 24h, 1'000'000}) == "");
  CHECK(spec({.initial_delay = 0ms}) ==
        "invalid: child \"a\": its backoff has an `initial_delay` of 0 ms: choose 1 ms "
        "to 3600000 ms "
        "(1 h)");
  CHECK(spec({.initial_delay = 2h, .max_delay = 3h}).find("an `initial_delay` of 7200000 ms") !=
        std::string::npos);
  CHECK(spec({.max_delay = 99ms}) ==
        "invalid: child \"a\": its backoff has a `max_delay` of 99 ms: choose 100 ms (the "
        "initial delay) to 86400000 ms (24 h)");
  CHECK(spec({.max_attempts = 0}) ==
        "invalid: child \"a\": its backoff has a `max_attempts` of 0: choose 1 to 1000000");
  CHECK(sentence(validate(child_options{.id = "a", .restart = temporary, .backoff = {}})) ==
        "invalid: child \"a\": a temporary child has no backoff, because it is never restarted: "
        "remove the backoff, or make the child permanent or transient");
  CHECK(sentence(validate(child_options{.id = "a", .park = true})) ==
        "invalid: child \"a\": `park` requires a backoff: add "
        "one, as in .backoff = {}");
  const child_options parks{.id = "a", .backoff = {}, .park = true};
  CHECK(validate(parks, supervisor_spec{}));
  for (const auto how : {one_for_all, rest_for_one})
    CHECK(sentence(validate(parks, supervisor_spec{.strategy = how})) ==
          "invalid: child \"a\": under " + std::string{name(how)} +
              " other children depend on a child, so it cannot be parked: remove `park`, and park "
              "their "
              "supervisor, which may have a backoff too");
}

TEST_CASE("on threads a service goes on while what one of its children needs is away" *
          doctest::test_suite("real_time")) {
  std::atomic<bool> there{false};
  std::atomic<int> reached{0};
  /// Throws at each look, as clients do, until what it looks for is there.
  struct look {};
  struct poller : actor<look> {
    poller(std::atomic<bool>* t, std::atomic<int>* r) : there(*t), reached(*r) {}
    void started() { send_every(1ms, look{}); }
    void on(const look&) {
      if (!there) throw std::runtime_error("connection refused");
      ++reached;
    }
    std::atomic<bool>& there;
    std::atomic<int>& reached;
  };
  coppice::system home;
  world habits;
  address other;
  supervised_tree shop{
      home, "shop", [&, h = habits.habits("other")](children& s) {
        other = s.add<worker>("other", h);
        s.add<poller>({.id = "poller", .backoff = {1ms, 20ms, 1'000}}, &there, &reached);
      }};
  REQUIRE(shop.wait_until_up(hang));
  const auto until = std::chrono::steady_clock::now() + hang;
  const auto failures = [&] {
    const auto missing = shop.missing();
    return missing.empty() ? 0 : missing[0].failed_in_a_row;
  };
  while (failures() < 10 && std::chrono::steady_clock::now() < until) std::this_thread::yield();
  CHECK(failures() >= 10);
  CHECK_FALSE(shop.ended());
  there = true;
  while (reached < 3 && std::chrono::steady_clock::now() < until) std::this_thread::yield();
  CHECK(reached >= 3);
  outside asker{home};
  const auto told = asker.ask(other, question{}, hang);
  REQUIRE(told);
  CHECK(told->incarnation == 1);
  CHECK(shop.stop(hang));
}
