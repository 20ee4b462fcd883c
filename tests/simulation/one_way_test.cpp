// SPDX-License-Identifier: BSD-3-Clause
// One-way messages to durable keys on several nodes, and the requests of turns that run again.
#include "changing_cluster.hpp"

#include <coppice/actors/priority.hpp>
#include <coppice/runtime/durable/durable.hpp>

using namespace changing;

namespace {

struct amount {
  int value = 0;
  int changes = 0, lowerings = 0;
};
struct add {
  static constexpr std::string_view name = "one_way.add";
  std::string id{};
  int value = 1;
  bool replaces = false;
  int takes_ms = 0;
  static constexpr auto key = &add::id;
  static constexpr auto priority = coppice::priority::optional;
  using reply = done;
};
/// Adds 1 to another key, and then to its own.
struct pass_on {
  static constexpr std::string_view name = "one_way.pass_on";
  std::string id{}, to{};
  static constexpr auto key = &pass_on::id;
};
/// Sends `pass_on` to another key, which asks this one in turn.
struct call_me {
  static constexpr std::string_view name = "one_way.call_me";
  std::string id{}, whom{};
  static constexpr auto key = &call_me::id;
  using reply = done;
};
struct look {
  static constexpr std::string_view name = "one_way.look";
  std::string id{};
  static constexpr auto key = &look::id;
  using reply = amount;
};
using counters = ref<add, pass_on, call_me, look>;

class counter : public durable<amount, add, pass_on, call_me, look> {
 public:
  explicit counter(const counters* group) : group_(*group) {}
  task<done> on(const add& a) {
    if (a.takes_ms > 0) {
      auto working = pause(millis{a.takes_ms});
      co_await working;
    }
    change().lowerings += a.replaces && a.value < state().value ? 1 : 0;
    ++change().changes;
    change().value = a.replaces ? a.value : state().value + a.value;
    co_return done{};
  }
  task<> on(const pass_on& p) {
    auto asked = ask(group_, add{p.to}, 30s);
    const result<done> reply = co_await asked;
    auto working = pause(100ms);
    co_await working;
    change().value += reply ? 1 : 0;
  }
  done on(const call_me& c) {
    send(group_, pass_on{c.whom, key()});
    return {};
  }
  amount on(const look&) { return state(); }

 private:
  const counters& group_;
};

struct groups_by_node {
  std::array<counters, 5> groups{};
};

struct site : cluster_with<counters, groups_by_node> {
  explicit site(const layout& nodes = {.hosts = 3}, const child_options& each = {})
      : cluster_with(nodes, [this, each](children& top, std::size_t node) {
          counters& own = groups.at(node);
          return own = top.keyed<counter>({.id = "counters", .role = "host", .child = each}, &own);
        }) {
    start();
  }
  site(const site&) = delete;
  site& operator=(const site&) = delete;
  ~site() { groups = {}; }

  /// How many of the first keys have the value.
  int count_with(int value, int keys, const std::string& prefix = {}) {
    int count = 0;
    for (int i = 0; i < keys; ++i)
      count += ask(0, look{prefix + key_number(i)}).value().value == value ? 1 : 0;
    return count;
  }
};

}  // namespace

TEST_CASE("a send and the request behind it keep their order while their host is paused or lost") {
  site s;
  REQUIRE(s.count_with(0, 30) == 30);
  SUBCASE("paused") { s.run.stall(1, 1s); }
  SUBCASE("powered off") { s.run.end(1, testing::crash::powered_off); }
  for (int i = 0; i < 30; ++i) {
    s.send(0, add{key_number(i), 1, true});
    s.send(0, add{"sum " + key_number(i), 1});
    s.begin(0, add{key_number(i), 2, true});
  }
  s.run.advance(40s);
  CHECK(s.count_with(2, 30) == 30);
  CHECK(s.count_with(1, 30, "sum ") == 30);
  CHECK(s.dead_letters() == 0);
}

TEST_CASE("a full mailbox neither reorders sends during a failover, nor counts an applied one") {
  constexpr int keys = 6, rounds = 100;
  site s{{.hosts = 3}, {.capacity = 2}};
  for (int round = 1; round <= rounds; ++round, s.run.advance(40ms)) {
    if (round == 10) s.run.stall(1, 1500ms);
    for (int i = 0; i < keys; ++i) s.send(0, add{key_number(i), round, true, 10});
  }
  s.run.advance(10s);
  std::uint64_t applied = 0;
  for (int i = 0; i < keys; ++i) {
    const amount found = s.ask(0, look{key_number(i)}).value();
    CHECK(found.lowerings == 0);
    applied += static_cast<std::uint64_t>(found.changes);
  }
  CHECK(applied + s.dead_letters() == keys * rounds);
}

TEST_CASE("a turn that runs again on another node does not repeat its request") {
  for (const millis delay : {15ms, 60ms, 105ms}) {
    site s;
    for (int i = 0; i < 30; ++i) s.send(0, pass_on{key_number(i), "of " + key_number(i)});
    s.run.advance(delay);
    s.run.stall(1, 1s);
    s.run.advance(10s);
    CHECK(s.count_with(1, 30) == 30);
    CHECK(s.count_with(1, 30, "of ") == 30);
  }
}

TEST_CASE("a substitute that is busy with one node's sends delays no other node's requests") {
  site s{{.callers = 0, .hosts = 3, .has_relays = false}};
  REQUIRE(s.count_with(0, 12) == 12);
  s.run.cut(0, 1);
  s.run.cut(1, 0);
  s.repeat(25ms, [&s] {
    for (int i = 0; i < 12; ++i) s.send(0, add{.id = key_number(i), .takes_ms = 20});
  });
  for (int i = 0; i < 48; ++i, s.run.advance(100ms)) {
    const millis began = s.now();
    CHECK(s.ask(2, look{key_number(i % 12)}));
    CHECK(s.now() - began < 5s);
  }
}

TEST_CASE("the handler of a one-way message can ask its sender") {
  site s;
  for (int i = 0; i < 12; ++i) REQUIRE(s.ask(0, call_me{key_number(i), "of " + key_number(i)}));
  s.run.advance(1s);
  CHECK(s.count_with(1, 12) == 12);
  CHECK(s.count_with(1, 12, "of ") == 12);
}

TEST_CASE("one-way messages have no deadline, and are not shed") {
  site s;
  for (int i = 0; i < 2'000; ++i) s.send(0, add{.id = "slow", .takes_ms = 100});
  s.run.advance(4min);
  CHECK(s.ask(0, look{"slow"}).value().value == 2'000);
}

TEST_CASE("a burst of 500,000 sends arrives whole, and leaves room for requests") {
  constexpr int burst = 500'000, keys = 4;
  site s;
  s.run.run_on(0, [&s](testing::simulated_node& n) {
    for (int i = 0; i < burst; ++i) n.run().send(s.groups[0], add{key_number(i % keys)});
  });
  s.run.advance(1ms);  // for the group to empty its own mailbox
  CHECK(s.ask(0, add{"another"}));
  CHECK(s.count_with(burst / keys, keys) == keys);
  CHECK(s.dead_letters() == 0);
}

TEST_CASE("a node that stops first hands over the sends that wait behind its window") {
  site s;
  for (int i = 0; i < 3'000; ++i) s.send(0, add{.id = "slow", .takes_ms = 10});
  s.stop(0);
  s.run.advance(1min);
  CHECK(s.ask(1, look{"slow"}).value().value == 3'000);
}

TEST_CASE("sends that a slow network cannot carry before their node's stop deadline are counted") {
  site s{{.hosts = 1, .bytes_per_ms = 100}};
  const std::string key(200, 'k');
  for (int i = 0; i < 10'000; ++i) s.send(0, add{key + std::to_string(i % 10)});
  s.run.advance(1s);
  s.stop(0);
  s.run.advance(1min);
  std::uint64_t applied = 0;
  for (int i = 0; i < 10; ++i) applied += s.ask(1, look{key + std::to_string(i)}).value().value;
  CHECK(applied < 10'000);
  CHECK(applied + s.dead_letters() >= 10'000);
}

TEST_CASE("a backlog of sends follows its key after its sender has ended") {
  site s;
  for (int i = 0; i < 600; ++i) s.send(0, add{.id = key_number(i % 6), .takes_ms = 500});
  s.stop(0);
  s.stop(1);
  s.stop(2);
  s.run.advance(1min);
  s.run.start(0);
  s.run.advance(5s);
  CHECK(s.count_with(100, 6) == 6);
}

TEST_CASE("a sender that ends during a hand-over counts none of the sends that were handed over") {
  for (millis delay = 400ms; delay <= 600ms; delay += 20ms) {
    site s{{.hosts = 2}};
    for (int i = 0; i < 600; ++i) s.send(0, add{.id = key_number(i % 6), .takes_ms = 100});
    s.run.advance(100ms);
    s.run.shut_down(1, 5s);
    s.run.advance(delay);
    s.run.shut_down(0, 5s);
    s.run.advance(30s);
    for (int i = 0; i < 6; ++i) CHECK(s.ask(2, look{key_number(i)}).value().value == 100);
    CAPTURE(delay.count());
    CHECK(s.dead_letters() == 0);
  }
}

TEST_CASE("a backlog whose sender has ended is counted if its next hand-over fails") {
  site s;
  for (int i = 0; i < 600; ++i) s.send(0, add{.id = key_number(i % 6), .takes_ms = 5'000});
  s.stop(0);
  s.stop(1);
  s.stop(2);
  s.join();
  s.run.advance(200ms);
  s.run.shut_down(3);
  s.run.advance(100ms);
  s.run.stall(4, 40s);
  REQUIRE(s.run.advance_until([&s] { return !s.run[3].running(); }, 30s));
  s.run.end(4, testing::crash::killed);
  s.start();
  std::uint64_t applied = 0;
  for (int i = 0; i < 6; ++i) applied += s.ask(0, look{key_number(i)}).value().value;
  CHECK(applied + s.dead_letters() >= 600);
}

TEST_CASE("a stop of the whole cluster keeps the sends that wait behind a window") {
  site s{{.callers = 0, .hosts = 3}};
  s.run.run_on(0, [&s](testing::simulated_node& n) {
    for (int i = 0; i < 15'000; ++i) n.run().send(s.groups[0], add{key_number(i % 6)});
  });
  s.run.advance(1ms);
  for (std::size_t node = 0; node < 3; ++node) s.run.shut_down(node);
  s.run.advance(30s);
  s.start();
  CHECK(s.count_with(2'500, 6) == 6);
}

TEST_CASE("sends that have waited long behind a window survive a restart of the only host") {
  site s{{.hosts = 1}};
  for (int i = 0; i < 3'000; ++i) s.send(0, add{.id = "slow", .takes_ms = 10});
  s.run.advance(12s);
  s.restart_hosts();
  s.run.advance(30s);
  CHECK(s.ask(0, look{"slow"}).value().value == 3'000);
}
