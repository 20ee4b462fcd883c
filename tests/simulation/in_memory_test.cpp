// SPDX-License-Identifier: BSD-3-Clause
// In-memory state without checkpoints: it follows its key, and stays if it cannot.
#include "in_memory_rooms.hpp"

#include <coppice/actors/testing/executor.hpp>

#include <ranges>

using namespace rooms;

namespace {

constexpr int keys = 40;

struct subscribers {
  std::vector<ref<ring>> all;
};
struct subscribe {
  static constexpr std::string_view name = "rooms.subscribe";
  std::string id;
  ref<ring> who{};  ///< empty: all subscribers get a `ring`
  static constexpr auto key = &subscribe::id;
  using reply = done;
};
class bell : public in_memory<subscribers, subscribe> {
 public:
  done on(const subscribe& x) {
    if (x.who) change().all.push_back(x.who);
    else
      for (const ref<ring>& each : state().all) send(each, ring{});
    return {};
  }
};
class listener : public actor<ring> {
 public:
  explicit listener(int* rings) : rings_(*rings) {}
  void on(const ring&) { ++rings_; }

 private:
  int& rings_;
};

}  // namespace

TEST_CASE("in-memory state survives joins, drains and rolling restarts, also without the store") {
  house h{{}};
  h.store().outage(true);
  h.tell_all(keys, act::add);
  h.join();
  h.tell_all(keys, act::add);
  h.run.drain(1);
  h.run.advance(2s);
  h.tell_all(keys, act::add);
  h.restart_hosts();
  CHECK(h.count_with(keys, 3) == keys);
  CHECK(h.dead_letters() == 0);
  CHECK(h.lines_with("error") + h.lines_with("warning") == 0);
}

TEST_CASE("an in-memory singleton starts only when its predecessor's state has arrived") {
  house h{{}, {.hosts = 3, .bytes_per_ms = 1'000}, true};
  h.tell("x", act::fill, 300'000);
  int sent = 0;
  h.repeat(20ms, [&] { ++sent, h.send(0, visit{"x", act::add}); });
  h.restart_hosts();
  h.restart_hosts();
  h.end_load();
  CHECK(h.tell("x").count == sent);
  CHECK(h.tell("x").bytes == 300'000);
  CHECK(h.starts["0"] > 2);
}

TEST_CASE("a singleton keeps its state if another node gets its lease after an outage") {
  for (const millis checkpoint : {0ms, 1'000ms}) {
    house h{{.checkpoint = checkpoint}, {.hosts = 3}, true};
    const std::size_t holder = h.tell("x", act::add).node;
    h.store().outage("node-" + std::to_string(holder), true);
    h.store().outage(true);
    h.run.advance(2s);
    h.tell("x", act::add);
    h.run.advance(20s);
    h.store().outage(false);
    const seen after = h.tell("x", act::add);
    CHECK(after.node != holder);
    CHECK(after.count == 3);
    CHECK(after.recoveries == 0);
  }
}

TEST_CASE("the timers that handlers have set travel with their remaining time and their phase") {
  house h{{}};
  const millis began = h.now();
  h.tell_all(keys, act::set_alarm, 30'000);
  h.tell_all(keys, act::start_ticking);
  const millis set_by = h.now();
  h.restart_hosts();
  h.run.advance(30s);
  for (int i = 0; i < keys; ++i) {
    const std::vector<millis>& rung = h.rung[key_number(i)];
    REQUIRE(rung.size() == 1);
    CHECK(rung.front() >= began + 30s);
    CHECK(rung.front() <= set_by + 30s + 50ms);
    CHECK(longest_gap(h.ticked[key_number(i)]) <= 150ms);
    CHECK(h.starts[key_number(i)] > 1);
  }
}

TEST_CASE("a ref in an in-memory state still reaches its actor after a move") {
  struct rung {
    int rings = 0;
  };
  ref<ring> ear;
  cluster_with<ref<subscribe>, rung> c{{}, [&](children& top, std::size_t node) {
                                         if (node == 0) ear = top.add<listener>("ear", &c.rings);
                                         return top.keyed<bell>({.id = "bells", .role = "host"});
                                       }};
  c.start();
  REQUIRE(c.ask(0, subscribe{"a", std::exchange(ear, {})}));
  c.restart_hosts();
  REQUIRE(c.ask(0, subscribe{"a"}));
  c.run.advance(100ms);
  CHECK(c.rings == 1);
}

TEST_CASE("a rolling restart migrates in-memory state") {
  house h{{}};
  h.tell_all(keys, act::add, 7);
  h.next_build = build::migrated;
  h.restart_hosts();
  CHECK(h.count_with(keys, 7) == keys);
}

TEST_CASE("a state that the new build cannot read stays on its node, and is reported") {
  house h{{}, {.hosts = 1}};
  h.tell_all(keys, act::add);
  h.next_build = build::incompatible;
  h.join();
  h.tell_all(keys, act::add);
  h.run.advance(10s);
  CHECK(h.count_with(keys, 2) == keys);
  CHECK(h.problems(1, "stranded_state").contains("/app/rooms cannot hand over the state of"));
  CHECK(h.lines_with("the state of a key cannot move, and stays on this node key=k") > 0);
  CHECK(std::ranges::max(h.starts | std::views::values) == 2);

  SUBCASE("it belongs there again when the new node leaves") {
    h.stop(2);
    h.run.advance(1s);
    CHECK(h.problems(1, "stranded_state").empty());
    CHECK(h.count_with(keys, 2) == keys);
  }
  SUBCASE("its loss is an error if its node stops") {
    h.stop(1);
    CHECK(h.lines_with("error /app/rooms#1 a key has to leave this node without its state") > 0);
    CHECK(h.count_with(keys, 0) == keys);
  }
}

TEST_CASE("a singleton passes over a node that cannot read its state") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    house h{{}, {.seed = seed, .hosts = 3}, true};
    const std::size_t holder = h.tell("x", act::add, 5).node;
    const std::size_t upgraded = 1 + ((holder + (seed % 2)) % 3);
    h.next_build = build::incompatible;
    h.stop(upgraded);
    h.run.start(upgraded);
    h.run.advance(2s);
    h.stop(holder);
    CHECK(h.tell("x").count == 5);
  }
}

TEST_CASE("a state moves if it fits into a message, and stays otherwise") {
  house h{{}, {.hosts = 2, .message_bytes = std::size_t{4} << 20}};
  const std::string large = h.key_on(1), huge = large + "x";
  h.run.drain(2);
  h.run.advance(1s);
  h.tell(large, act::fill, 3 << 20);
  h.tell(huge, act::fill, 5 << 20);
  h.run.undrain(2);
  h.run.advance(1s);
  h.run.drain(1);
  h.run.advance(5s);
  CHECK(h.tell(large).node == 2);
  CHECK(h.tell(large).bytes == 3 << 20);
  CHECK(h.tell(huge).node == 1);
  CHECK(h.tell(huge).bytes == 5 << 20);
  CHECK(h.problems(1, "stranded_state").contains('\'' + huge + "': it is too large"));
}

TEST_CASE("a state is sent again if its destination is killed during the transfer") {
  house h{{}, {.hosts = 3, .bytes_per_ms = 1'000}};
  h.tell_all(keys, act::fill, 50'000);
  std::vector<std::string> leaving;
  for (int i = 0; i < keys; ++i)
    if (h.tell(key_number(i)).node == 1) leaving.push_back(key_number(i));
  h.run.drain(1);
  h.run.advance(100ms);  // the first page takes 250 ms
  h.run.end(2, testing::crash::killed);
  h.run.advance(10s);
  for (const std::string& key : leaving) CHECK(h.tell(key).bytes == 50'000);
}

TEST_CASE("an actor with a state is not passivated until it erases that") {
  house h{{.passivate_after = 1s, .capacity = 2}, {.hosts = 1}};
  h.tell("a", act::add);
  h.tell("b", act::add);
  h.run.advance(10s);
  const result<seen> refused = h.ask(0, visit{"c"});
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code() == errc::limit);
  CHECK(refused.error().message().contains("`erase()` their state"));
  h.tell("b", act::erase);
  h.run.advance(10s);
  CHECK(h.tell("a").count == 1);
  CHECK(h.tell("b").count == 0);
  CHECK(h.starts["a"] == 1);
  CHECK(h.starts["b"] == 2);
}

TEST_CASE("a crash loses in-memory state, and `stop` loses neither that nor timers") {
  for (const restart policy : {restart::permanent, restart::transient}) {
    house h{{.child = {.restart = policy}, .passivate_after = 1s}};
    h.tell_all(keys, act::add);
    h.tell_all(keys, act::set_alarm, 2'000);
    h.tell_all(keys, act::stop);
    h.run.advance(5s);
    CHECK(h.rung.size() == keys);
    h.restart_hosts();
    CHECK(h.count_with(keys, 1) == keys);
    CHECK(h.ask(0, visit{"k0", act::crash}).error().code() == errc::crashed);
    CHECK(h.tell("k0").count == 0);
  }
}

TEST_CASE("the state of an actor whose handler outlasts the stop of its node still moves") {
  house h{{}};
  const std::string key = h.key_on(1);
  h.send(0, visit{key, act::add_slowly, 60'000});
  h.run.advance(100ms);
  h.stop(1);
  CHECK(h.tell(key).count == 1);
}

TEST_CASE("the stop of the last host says that it loses state") {
  house h{{}, {.hosts = 1}};
  h.tell_all(3, act::add);
  h.stop(1);
  CHECK(h.lines_with("its in-memory state is lost") == 1);
  CHECK(h.lines_with("keys=3") == 1);
}

TEST_CASE("in-memory actors need no node, but their checkpoints need a store") {
  testing::executor run;
  witness sees;
  ref<visit> group;
  const auto start = [&](const group_options& options, bool is_plain = false) {
    supervised_tree tree{run.system(), "app", [&](children& top) {
                           if (is_plain) top.replicas<listener>(options, nullptr);
                           else group = top.keyed<room<room_state>>(options, &sees, 0U);
                         }};
    run.run_until_idle();
    if (tree.ended()) return tree.ended()->text();
    return std::to_string(run.ask(group, visit{"a", act::add, 4}).value().count);
  };
  CHECK(start({.id = "rooms"}) == "4");
  CHECK(start({.id = "rooms", .checkpoint = 1s}).contains("this actor system has no store"));
  CHECK(start({.id = "rooms", .checkpoint = 1ms}).contains("`checkpoint` is 1 ms"));
  CHECK(start({.id = "rooms", .checkpoint = 1s}, true).contains("only `coppice::in_memory`"));
}
