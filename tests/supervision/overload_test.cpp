// SPDX-License-Identifier: BSD-3-Clause
// Load shedding at each kind of receiver, in virtual time.
#include "offered_load.hpp"

#include <doctest/doctest.h>

#include <coppice/actors/detail/core.hpp>

#include <functional>
#include <string>
#include <vector>

using namespace coppice;
using namespace offered_load;

namespace {

struct receiver_kind {
  std::string name;
  double capacity;  ///< per second
  std::function<job_ref(children&, ledger*, milliseconds max_wait)> add;
  bool has_max_wait = true;

  auto with(milliseconds max_wait = 0ms) const {
    return [this, max_wait](children& top, ledger* book) { return add(top, book, max_wait); };
  }
};

job_ref add_four(children& top, ledger* book) {
  return top.replicas<server>({.id = "target", .replicas = 4}, book);
}

/// The one that sheds is `/shop/receiver`.
const std::vector<receiver_kind> kinds{
    {"a plain mailbox", 20,
     [](children& top, ledger* book, milliseconds) { return top.add<server>("receiver", book); },
     false},
    {"a keyed actor", 20,
     [](children& top, ledger* book, milliseconds max_wait) {
       return top.keyed<server>({.id = "receiver", .max_wait = max_wait}, book);
     }},
    {"a pool's mailboxes", 80,
     [](children& top, ledger* book, milliseconds max_wait) {
       return top.replicas<server>({.id = "receiver", .replicas = 4, .max_wait = max_wait}, book);
     }},
    {"a pool's wait queue", 80,
     [](children& top, ledger* book, milliseconds max_wait) {
       return top.replicas<server>(
           {.id = "receiver", .replicas = 4, .max_in_flight = 1, .max_wait = max_wait}, book);
     }},
    {"a guard's concurrency limit", 20,
     [](children& top, ledger* book, milliseconds max_wait) {
       return top.guard({.id = "receiver", .max_in_flight = 1, .max_wait = max_wait},
                        add_four(top, book));
     }},
    {"a guard's rate limit", 10,
     [](children& top, ledger* book, milliseconds max_wait) {
       return top.guard({.id = "receiver", .per_second = 10, .max_wait = max_wait},
                        add_four(top, book));
     }},
    {"a mailbox behind a guard", 20,
     [](children& top, ledger* book, milliseconds) {
       return top.guard({.id = "guard", .retry = no_backoff}, top.add<server>("receiver", book));
     },
     false},
};

bool is_executed(const record& r) { return r.started.has_value(); }

}  // namespace

TEST_CASE("an overloaded receiver works at its capacity, refuses the rest at once, and recovers") {
  for (const receiver_kind& kind : kinds)
    for (const double factor : {5, 20}) {
      CAPTURE(kind.name);
      CAPTURE(factor);
      service s{kind.with()};
      s.deadline = 2s;
      s.offer(factor * kind.capacity, 12s);
      s.run.advance(s.deadline);
      CHECK(s.goodput(4s, 12s) >= 0.9 * kind.capacity);
      CHECK(s.count(&record::finished_late, 4s) < 0.02 * s.count(is_executed, 4s));
      const auto is_refused_at_once = [](const record& r) {
        return r.was_shed() && r.answered == r.sent && r.failure->not_executed();
      };
      CHECK(s.count(is_refused_at_once, 4s) > 0.95 * s.count(std::not_fn(&record::succeeded), 4s));
      CHECK(s.count([](const record& r) { return r.was_shed() && r.started; }) == 0);

      const milliseconds calm = s.run.now();
      s.offer(kind.capacity / 2, 5s);
      s.run.advance(s.deadline);
      CHECK(s.success_share(priority::normal, calm) == 1);
    }
}

TEST_CASE("an overload is logged when it begins and ends, and counted by group") {
  for (const receiver_kind& kind : kinds) {
    CAPTURE(kind.name);
    service s{kind.with()};
    s.offer(5 * kind.capacity, 8s);
    CHECK(s.metric("coppice_overloaded", {{"group", "/shop/receiver"}}) == 1);
    REQUIRE(s.logged("overloaded: shedding").size() == 1);
    CHECK(s.logged("overloaded: shedding")[0].starts_with("warning /shop/receiver#1 "));
    CHECK(s.logged("has ended").empty());
    s.run.advance(2s);
    CHECK(s.metric("coppice_overloaded", {{"group", "/shop/receiver"}}) == 0);
    const double shed =
        s.metric("coppice_shed_total", {{"group", "/shop/receiver"}, {"priority", "normal"}});
    CHECK(shed == s.count(&record::was_shed));
    CHECK(
        s.logged("the overload has ended shed=" + std::to_string(static_cast<int>(shed))).size() ==
        1);
  }
}

TEST_CASE("a burst that meets its deadlines is not shed, also after an overload") {
  for (const receiver_kind& kind : kinds) {
    CAPTURE(kind.name);
    service s{kind.with()};
    for (int round = 0; round < 2; ++round) {
      const milliseconds begin = s.run.now();
      s.deadline = 10s;
      s.burst(static_cast<int>(8 * kind.capacity));
      s.run.advance(10s);
      CHECK(s.success_share(priority::normal, begin) == 1);
      s.deadline = 1s;
      s.offer(5 * kind.capacity, 5s);
      s.run.advance(3s);
    }
    CHECK(s.count(&record::was_shed) > 0);
  }
}

TEST_CASE("requests that expire during one stall start no shedding") {
  for (const receiver_kind& kind : kinds) {
    if (kind.name.find("guard") != std::string::npos) continue;  // its breaker opens instead
    CAPTURE(kind.name);
    service s{kind.with()};
    s.book.service_time = 3s;
    s.offer(kind.capacity / 2, 500ms);
    s.book.service_time = 50ms;
    s.offer(kind.capacity / 2, 10s);
    CHECK(s.count(std::not_fn(&record::succeeded)) > 10);
    CHECK(s.count(&record::was_shed) == 0);
  }
}

TEST_CASE("callers with short deadlines do not get a batch with long deadlines shed") {
  service s{kinds[1].with()};
  for (int second = 0; second < 10; ++second) {
    s.deadline = 60s;
    s.burst(60);
    s.deadline = 100ms;
    s.offer(10, 1s);
  }
  s.run.advance(60s);
  CHECK(s.count(&record::was_shed) > 0);
  CHECK(s.count([](const record& r) { return r.deadline == 60s && !r.succeeded(); }) == 0);
}

TEST_CASE("a receiver that is overloaded in bursts still works at its capacity") {
  for (const milliseconds period : {100ms, 1'000ms}) {
    CAPTURE(period.count());
    service s{kinds[0].with()};
    s.book.service_time = 2ms;
    s.deadline = 3s;
    while (s.run.now() < 12s) {
      s.burst(static_cast<int>(3 * period / s.book.service_time));
      s.run.advance(period);
    }
    CHECK(s.goodput(6s, 12s) >= 0.9 * 500);
  }
}

TEST_CASE("few requests wait for an overloaded key, and other keys are served at once") {
  service s{kinds[1].with()};
  s.deadline = 10s;
  s.offer(100, 25s);
  CHECK(s.count([](const record& r) { return !r.answered; }) <= 20);
  const record& other = s.send(priority::normal, "other");
  s.run.advance(50ms);
  CHECK(other.succeeded());
}

TEST_CASE("critical requests succeed at five times the capacity") {
  for (const receiver_kind& kind : kinds) {
    CAPTURE(kind.name);
    service s{kind.with()};
    s.deadline = 2s;
    s.offer(5 * kind.capacity, 34s, 0.1);
    s.run.advance(s.deadline);
    CHECK(s.success_share(priority::critical, 4s) >= 0.99);
    CHECK(s.goodput(4s, 34s) >= 0.9 * kind.capacity);
  }
}

TEST_CASE("optional requests are shed before any other request misses its deadline") {
  for (const receiver_kind& kind : kinds) {
    CAPTURE(kind.name);
    service s{kind.with()};
    s.deadline = 3s;
    s.offer(5 * kind.capacity, 10s, 0, 0.9);
    s.run.advance(s.deadline);
    CHECK(s.success_share(priority::normal) == 1);
    CHECK(s.success_share(priority::optional) < 0.2);
    CHECK(s.goodput(2s, 10s) >= 0.9 * kind.capacity);
  }
}

TEST_CASE("optional requests are served while there is no standing backlog") {
  for (const receiver_kind& kind : kinds) {
    CAPTURE(kind.name);
    service s{kind.with()};
    for (int second = 0; second < 5; ++second) {
      s.send(priority::optional);
      s.send(priority::optional);
      s.run.advance(1s);
    }
    CHECK(s.success_share(priority::optional) == 1);
  }
}

TEST_CASE("a critical request overtakes others in a wait queue, but not in a mailbox") {
  for (const std::size_t which : {0, 1, 3, 4}) {
    CAPTURE(kinds[which].name);
    service s{kinds[which].with()};
    s.burst(10);
    const record& critical = s.send(priority::critical);
    s.run.advance(1s);
    REQUIRE(critical.started);
    const double ahead = s.count([&](const record& r) { return r.started < critical.started; });
    CHECK(ahead == (which < 2 ? 10 : which == 3 ? 4 : 1));
  }
}

TEST_CASE("max_wait refuses a waiting request on time, although the handler is still running") {
  for (const receiver_kind& kind : kinds) {
    if (!kind.has_max_wait) continue;
    CAPTURE(kind.name);
    service s{kind.with(200ms)};
    s.book.service_time = 150ms;
    s.deadline = 60s;
    s.burst(40);
    s.run.advance(100ms);
    CHECK(s.count(&record::was_shed) == 0);
    s.book.service_time = 10s;
    const record& last = s.send();
    s.run.advance(150ms);
    CHECK_FALSE(last.answered);
    s.run.advance(80ms);
    REQUIRE(last.was_shed());
    CHECK(last.failure->not_executed());
    CHECK(last.failure->message().find("`max_wait`") != std::string::npos);
    s.run.advance(60s);
    CHECK(s.count(&record::succeeded) == s.count(is_executed));
    CHECK(s.count(&record::succeeded) + s.count(&record::was_shed) == 41);
  }
}

TEST_CASE("max_wait keeps an overloaded receiver at its capacity") {
  for (const receiver_kind& kind : kinds) {
    if (!kind.has_max_wait) continue;
    CAPTURE(kind.name);
    service s{kind.with(200ms)};
    s.deadline = 60s;
    s.offer(5 * kind.capacity, 10s);
    CHECK(s.goodput(2s, 10s) >= 0.9 * kind.capacity);
    CHECK(s.count([](const record& r) { return r.started && *r.started > r.sent + 300ms; }) == 0);
  }
}

TEST_CASE("a max_wait out of range is refused") {
  CHECK(validate(group_options{.id = "a", .max_wait = 24h}));
  CHECK_FALSE(validate(group_options{.id = "a", .max_wait = -1ms}));
  CHECK_FALSE(validate(guard_options{.id = "a", .max_wait = 25h}));
}

TEST_CASE("no call of a supervisor or a group is ever shed") {
  for (const event_type* event : detail::actor_type_of<detail::group>.events) {
    CAPTURE(event->type_name);
    CHECK((!event->request || event->priority == detail::never_shed));
  }
}

TEST_CASE("an overloaded actor that is restarted or stopped leaves nothing behind") {
  service s{kinds[0].with()};
  s.offer(100, 4s);
  stage::kill(s.receiver);
  s.offer(100, 4s);
  CHECK(s.goodput(5s, 8s) >= 18);
  REQUIRE(s.run.ask(stage::supervisor_of(s.receiver), terminate_child{"receiver"}));
  s.run.advance(2s);
  CHECK(s.metric("coppice_overloaded", {{"group", "/shop/receiver"}}) == 0);
  CHECK(s.count([](const record& r) { return !r.answered; }) == 0);
  s.run.advance(1min);
  CHECK(s.send().failure.value().code() == errc::stopped);
}

TEST_CASE("an outage of a pool is not taken for its service time") {
  service s{kinds[3].with()};
  const auto pool = detail_ref::make<supervisor_ref>(detail_ref::get(s.receiver));
  SUBCASE("it was idle") {}
  SUBCASE("it was shedding") { s.offer(400, 4s); }
  for (const char* id : {"1", "2", "3", "4"}) REQUIRE(s.run.ask(pool, terminate_child{id}));
  const milliseconds down = s.run.now();
  s.offer(50, 30s);
  CHECK(s.count(&record::was_shed, down + 1ms) == 0);
  for (const char* id : {"1", "2", "3", "4"}) REQUIRE(s.run.ask(pool, restart_child{id}));
  const milliseconds recovered = s.run.now();
  s.offer(50, 5s);
  s.run.advance(s.deadline);
  CHECK(s.success_share(priority::normal, recovered) == 1);
}

TEST_CASE("a flood of one-way events does not prolong shedding") {
  service s{[](children& top, ledger* book) {
    return top.add<server>({.id = "receiver", .capacity = 40}, book);
  }};
  s.send();
  for (int round = 0; round < 300; ++round) {
    s.offer(20, 100ms);
    for (int i = 0; i < 10; ++i) s.run.send(s.receiver, job{});
  }
  REQUIRE(s.logged("overloaded: shedding").size() == 1);
  s.run.advance(5s);
  const milliseconds calm = s.run.now();
  s.deadline = 10s;
  s.burst(35);
  s.run.advance(s.deadline);
  CHECK(s.success_share(priority::normal, calm) == 1);
}

TEST_CASE("a replica that sheds does not attract requests from those that have time") {
  service s{kinds[2].with()};
  s.book.slow_replica = "/shop/receiver/1";
  s.offer(55, 60s);
  s.run.advance(s.deadline);
  CHECK(s.count(&record::was_shed) > 0);
  CHECK(s.success_share(priority::normal, 10s) > 0.95);
}

TEST_CASE("time in a guard's own wait queue does not open its breaker") {
  for (const auto& load : {std::pair{400ms, 50}, std::pair{600ms, 2}, std::pair{6ms, 500}}) {
    const milliseconds service_time = load.first;
    const int per_second = load.second;
    CAPTURE(per_second);
    service s{kinds[4].with()};
    s.book.service_time = service_time;
    s.offer(per_second, 20s);
    CHECK(s.logged("the breaker has opened").empty());
    CHECK(s.goodput(5s, 20s) >= (per_second > 2 ? 0.9 : 0.5) * (1.0s / service_time));
  }
}

TEST_CASE("a target that hangs opens the breaker, although all requests wait in the guard") {
  for (const bool has_worked : {false, true}) {
    CAPTURE(has_worked);
    service s{kinds[4].with()};
    s.book.service_time = 600ms;
    if (has_worked) s.offer(1, 5s);
    s.book.service_time = 1h;
    s.offer(100, has_worked ? 20s : 2s);
    CHECK(s.logged("the breaker has opened").size() == 1);
  }
}

TEST_CASE("the wait queues of pools and guards are bounded in bytes") {
  constexpr std::size_t limit = 1 << 20;
  for (const std::size_t which : {3, 4}) {
    CAPTURE(kinds[which].name);
    service s{[which](children& top, ledger* book) {
      detail_ref::get(top.add<server>("first", book))->home().mailbox_bytes = limit;
      return kinds[which].add(top, book, 0ms);
    }};
    for (int round = 0; round < 2; ++round) {
      const milliseconds begin = s.run.now();
      for (int i = 0; i < 30; ++i) s.send(priority::normal, std::string(100'000, 'x'));
      const record& one_way = s.book.records.emplace_back(record{priority::normal, -1ms, 0ms});
      s.run.send(s.receiver, job{s.book.records.size() - 1, std::string(100'000, 'x')});
      s.run.advance(2s);
      CHECK(one_way.finished);
      CHECK(s.count(&record::succeeded, begin) == (which == 3 ? 15 : 12));
      CHECK(s.count(&record::succeeded, begin) + s.count(&record::was_shed, begin) == 30);
    }
  }
}

TEST_CASE("a slowdown that ends long before the deadline sheds nothing") {
  for (const receiver_kind& kind : kinds) {
    CAPTURE(kind.name);
    service s{kind.with()};
    s.deadline = 30s;
    s.book.service_time = 800ms;
    s.offer(0.8 * kind.capacity, 6s);
    s.book.service_time = 25ms;
    s.deadline = 2s;
    s.offer(0.8 * kind.capacity, 1s);
    s.deadline = 30s;
    s.offer(0.8 * kind.capacity, 20s);
    CHECK(s.count([](const record& r) { return r.was_shed() && r.deadline == 30s; }) == 0);
  }
}

TEST_CASE("after a stall, requests with short deadlines do not get a backlog shed") {
  service s{kinds[0].with()};
  s.deadline = 10s;
  s.book.service_time = 10ms;
  s.burst(410);
  s.run.advance(100ms);
  s.book.service_time = 2s;
  s.run.advance(1s);
  s.book.service_time = 10ms;
  s.run.advance(1'050ms);
  s.deadline = 1s;
  s.offer(50, 200ms);
  s.run.advance(10s);
  CHECK(s.count([](const record& r) { return r.deadline == 10s && r.succeeded(); }) == 410);
}

TEST_CASE("a rate limit sheds no late request if no other could use its permit") {
  service s{kinds[5].with()};
  s.deadline = 5'250ms;
  s.book.service_time = 100ms;
  s.burst(52);
  s.run.advance(6s);
  CHECK(s.count(&record::succeeded) == 52);
}
