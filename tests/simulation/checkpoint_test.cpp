// SPDX-License-Identifier: BSD-3-Clause
// The checkpoints of in-memory actors: what is written when, and which instance continues.
#include "folders.hpp"
#include "in_memory_rooms.hpp"

#include <coppice/runtime/catalog/record_editor_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <fstream>
#include <set>

using namespace rooms;

namespace {

constexpr int keys = 30;
constexpr millis period = 1s;
constexpr int ticks_per_period = period / tick_period;

store::record record_of(house& h, const std::string& key) {
  return h.store().records().read({"s/rooms/" + key});
}

/// Of the keys that tick, the most ticks that one has run but lost.
int most_lost_ticks(house& h) {
  int most = 0;
  for (int i = 0; i < keys; ++i) {
    const int counted = h.tell(key_number(i)).ticks;
    most = std::max(most, static_cast<int>(h.ticked[key_number(i)].size()) - counted);
  }
  return most;
}

}  // namespace

TEST_CASE("a changed state is written once in each period, and an unchanged one never") {
  house h{{.checkpoint = period}};
  h.tell("busy", act::start_ticking);
  h.tell("quiet", act::add);
  h.tell("read");
  std::set<std::uint64_t> busy, quiet;
  h.run.advance(period + 100ms);
  for (int i = 0; i < 1'000; ++i, h.run.advance(10ms)) {
    busy.insert(record_of(h, "busy").version);
    quiet.insert(record_of(h, "quiet").version);
  }
  CHECK(busy.size() >= 10);
  CHECK(busy.size() <= 11);
  CHECK(quiet.size() == 1);
  CHECK(record_of(h, "quiet").version != 0);
  CHECK(record_of(h, "read").version == 0);
}

TEST_CASE("after a kill, each key continues from its checkpoint without a message") {
  house h{{.checkpoint = period}};
  h.tell_all(keys, act::start_ticking);
  const std::string lost = h.key_on(1), kept = h.key_on(2);
  h.run.advance(3500ms);
  h.kill(1);
  h.run.advance(5s);
  for (int i = 0; i < keys; ++i) {
    CHECK(h.ticked[key_number(i)].back() >= h.now() - 2 * tick_period);
    CHECK(longest_gap(h.ticked[key_number(i)]) <= 1s);
  }
  CHECK(most_lost_ticks(h) <= ticks_per_period + 1);
  CHECK(h.tell(lost).recoveries == 1);
  CHECK(h.tell(kept).recoveries == 0);
  h.run.start(1);
  h.run.advance(2s);
  CHECK(h.tell(lost).node == 1);
  CHECK(h.tell(lost).recoveries == 1);
}

TEST_CASE("a singleton continues from its checkpoint after a kill") {
  house h{{.checkpoint = period}, {.hosts = 3}, true};
  const std::size_t holder = h.tell("x", act::add, 3).node;
  h.run.advance(period + 50ms);
  h.kill(holder);
  CHECK(h.tell("x").count == 3);
  CHECK(h.tell("x").recoveries == 1);
}

TEST_CASE("after a crash, the next incarnation gets the last checkpoint") {
  house h{{.checkpoint = period}};
  h.tell("a", act::add, 5);
  h.run.advance(period + 50ms);
  h.tell("a", act::add, 20);
  CHECK(h.ask(0, visit{"a", act::crash, 300}).error().code() == errc::crashed);
  h.run.advance(3 * period);
  CHECK(h.tell("a").count == 5);
  CHECK(h.tell("a").recoveries == 1);
}

TEST_CASE("a checkpoint has the timers, and a restored timer keeps its time") {
  house h{{.checkpoint = period}};
  const std::string key = h.key_on(1);
  h.tell(key, act::add);
  h.run.advance(2 * period);
  const millis set_at = h.now();
  h.tell(key, act::set_alarm, 60'000);
  h.run.advance(30s);
  std::size_t rings = 1;
  SUBCASE("that was set without a change of the state") {}
  SUBCASE("unless it was cancelled") {
    h.tell(key, act::cancel_alarm);
    h.run.advance(2 * period);
    rings = 0;
  }
  h.kill(1);
  h.run.advance(60s);
  REQUIRE(h.rung[key].size() == rings);
  for (const millis at : h.rung[key]) CHECK(std::chrono::abs(at - set_at - 60s) <= 20ms);
}

TEST_CASE("a checkpoint waits for the end of a handler, and has all its changes") {
  house h{{.checkpoint = period}};
  const std::string key = h.key_on(1);
  h.send(0, visit{key, act::add_slowly, 3'000});
  h.run.advance(2900ms);
  CHECK(record_of(h, key).version == 0);
  h.run.advance(200ms);
  h.kill(1);
  CHECK(h.tell(key).count == 2);
}

TEST_CASE("moves and a stop of all hosts lose no change, and only the stop counts as a recovery") {
  house h{{.checkpoint = period}, {.hosts = 3, .store_latency = 20ms}};
  h.store().lose_one_reply_in(5);
  h.tell_all(keys, act::start_ticking);
  h.restart_hosts();
  for (int i = 0; i < keys; ++i) CHECK(h.tell(key_number(i)).recoveries == 0);
  for (std::size_t node = 1; node <= 3; ++node) h.run.shut_down(node);
  h.run.advance(26s);
  h.start();
  CHECK(h.ticked["k0"].back() >= h.now() - 2 * tick_period);
  CHECK(most_lost_ticks(h) <= 1);  // one may run before the count is compared
  CHECK(h.tell("k0").recoveries == 1);
}

TEST_CASE("an outage of the store stops neither actors nor moves, and is a problem") {
  house h{{.checkpoint = period}};
  h.tell_all(keys, act::start_ticking);
  h.run.advance(2s);
  h.store().outage(true);
  h.run.advance(3s);
  CHECK(h.problems(1, "checkpoint") == "");
  h.restart_hosts();
  h.run.advance(6s);
  CHECK(h.problems(1, "checkpoint").contains("the store has not answered"));
  h.store().outage(false);
  h.run.advance(3s);
  CHECK(h.problems(1, "checkpoint") == "");
  CHECK(most_lost_ticks(h) <= 1);
  for (int i = 0; i < keys; ++i) CHECK(longest_gap(h.ticked[key_number(i)]) <= 150ms);
  h.kill(1);
  h.run.advance(2s);
  CHECK(most_lost_ticks(h) <= ticks_per_period + 1);
}

TEST_CASE("with `shutdown = infinity`, the last checkpoints wait for the store") {
  house h{{.child = {.shutdown = infinity}, .checkpoint = period}, {.hosts = 1}};
  h.tell("a", act::add, 7);
  h.store().outage(true);
  h.run.after(12s, [&h] { h.store().outage(false); });
  h.stop(1);
  h.start();
  CHECK(h.tell("a").count == 7);
}

TEST_CASE("a state that is too large for a record is a problem until it has shrunk") {
  house h{{.checkpoint = period}, {.hosts = 1}};
  h.tell("a", act::fill, 2 << 20);
  h.run.advance(8s);
  CHECK(h.problems(1, "checkpoint").contains("the key 'a': "));
  CHECK(h.problems(1, "checkpoint").contains("a record holds at most 1 MiB"));
  CHECK(h.lines_with("a checkpoint has failed key=a") == 1);
  h.tell("a", act::fill, 10);
  h.run.advance(2s);
  CHECK(h.problems(1, "checkpoint") == "");
}

TEST_CASE("`erase` deletes the checkpoint, also if the key moves at once") {
  house h{{.passivate_after = 200ms, .checkpoint = period}};
  h.tell_all(keys, act::add);
  h.run.advance(2 * period);
  h.tell_all(keys, act::erase);
  h.stop(1);
  h.run.advance(3 * period);
  for (int i = 0; i < keys; ++i) CHECK(record_of(h, key_number(i)).version == 0);
  h.starts.clear();
  h.kill(2);
  h.run.advance(3s);
  CHECK(h.starts.empty());
}

TEST_CASE("a node that returns from a pause continues from the second instance's checkpoint") {
  house h{{.checkpoint = period}};
  const std::string key = h.key_on(1);
  h.tell(key, act::add, 1);
  h.run.advance(2 * period);
  h.run.stall(1, 60s);
  h.run.advance(40s);
  REQUIRE(h.tell(key, act::add, 10).count == 11);
  int expected = 11;
  SUBCASE("while that instance runs") {}
  SUBCASE("after that instance has erased its state") {
    h.tell(key, act::erase);
    expected = 0;
  }
  h.run.advance(21s);
  CHECK(h.tell(key).node == 1);
  CHECK(h.tell(key).count == expected);
}

TEST_CASE("in a partition, the larger side keeps writing its checkpoints") {
  house h{{.checkpoint = period}, {.hosts = 3, .has_relays = false}};
  h.tell_all(keys, act::start_ticking);
  for (const std::size_t other : {0U, 2U, 3U}) h.run.cut(1, other), h.run.cut(other, 1);
  h.run.advance(40s);
  h.tell_all(keys, act::add);
  h.run.advance(10s);
  CHECK(h.count_with(keys, 1) == keys);
  h.run.mend();
  h.run.advance(20s);
  CHECK(h.count_with(keys, 1) == keys);
  h.ticked.clear();
  h.run.advance(1s);
  for (int i = 0; i < keys; ++i) CHECK(h.ticked[key_number(i)].size() <= ticks_per_period + 1);
}

TEST_CASE("a node that returns from a pause writes checkpoints again if its peers have stopped") {
  house h{{.checkpoint = period}};
  const std::string key = h.key_on(1);
  h.tell(key, act::add);
  h.run.advance(2 * period);
  h.run.stall(1, 100s);
  h.run.advance(40s);
  h.tell(key, act::add);
  h.stop(2);
  h.stop(3);
  h.run.advance(70s);
  h.tell(key, act::add);
  h.run.advance(2 * period);
  CHECK_FALSE(h.ask(0, visit{key, act::crash}));
  CHECK(h.tell(key).count == 3);
}

TEST_CASE("the state that an old host has taken back does not replace its successor's") {
  house h{{.checkpoint = period}, {.hosts = 2, .has_relays = false}};
  const std::string key = h.key_on(1);
  h.tell(key, act::add, 7);
  h.run.advance(2 * period);
  h.run.drain(1);
  REQUIRE(h.run.advance_until([&] { return h.starts[key] == 2; }, 5s));
  h.run.cut(2, 1);  // the receipt is lost, and so is the old host after a while
  h.tell(key, act::erase);
  h.run.advance(period + 100ms);
  REQUIRE(h.tell(key, act::add, 100).node == 2);
  h.run.mend();
  h.run.advance(20s);
  CHECK(h.tell(key).count == 100);
}

TEST_CASE("a transient actor that erases its state and stops is not started again") {
  house h{{.child = {.restart = restart::transient}, .checkpoint = period}};
  h.tell("a", act::add);
  h.run.advance(2 * period);
  h.tell("a", act::erase);
  h.tell("a", act::stop);
  h.run.advance(5s);
  CHECK(h.starts["a"] == 1);
  CHECK(record_of(h, "a").version == 0);
}

TEST_CASE("the return of a paused node does not cost the second instance its unsaved changes") {
  for (const bool is_singleton : {false, true})
    for (const act last : {act::add, act::erase}) {
      house h{{.checkpoint = 10s}, {.hosts = 3}, is_singleton};
      const std::size_t first = h.tell("a", act::add, 7).node;
      h.run.advance(11s);
      h.run.stall(first, 60s);
      h.run.advance(55s);
      const int count = h.tell("a", last, 100).count;
      h.run.advance(35s);
      CHECK(h.tell("a").count == count);
    }
}

TEST_CASE("a state whose destination stops during the transfer is written by its old host") {
  for (millis gap{0}; gap < 40ms; gap += 2ms) {
    house h{{.checkpoint = period}, {.store_latency = 5ms, .bytes_per_ms = 20'000}, true};
    const std::size_t holder = h.tell("x", act::fill, 500'000).node;
    h.run.advance(2 * period);
    h.tell("x", act::add, 7);
    h.run.shut_down(holder);
    h.run.advance(gap);
    h.stop(3 - holder);
    h.run.advance(26s);
    h.start();
    CHECK(h.tell("x").count == 7);
  }
}

TEST_CASE("many moves during one outage of the store lose no change") {
  house h{{.checkpoint = 100ms}};
  const std::string key = h.key_on(1);
  h.store().outage(true);
  for (int move = 0; move < 40; ++move) {
    h.tell(key, act::add);
    if (move % 2 == 0) h.run.drain(1);
    else h.run.undrain(1);
    h.run.advance(1s);
  }
  h.store().outage(false);
  h.run.advance(2s);
  CHECK(h.tell(key).count == 40);
}

TEST_CASE("a checkpoint is migrated when it is restored, and an unreadable one is kept") {
  house h{{.checkpoint = period}, {.hosts = 1}};
  h.tell("a", act::add, 9);
  h.stop(1);
  h.next_build = build::incompatible;
  h.start();
  CHECK(h.lines_with("the checkpoint of 'a' cannot be read") > 0);
  CHECK_FALSE(h.ask(0, visit{"a", act::add}));
  h.stop(1);
  h.next_build = build::migrated;
  h.start();
  CHECK(h.tell("a").count == 9);
}

TEST_CASE("a deployment can turn checkpoints on, whatever the store still has") {
  house h{{.checkpoint = period}};
  h.tell_all(keys, act::add);
  h.options.checkpoint = 0ms;
  h.restart_hosts();
  h.tell_all(keys, act::add);
  h.options.checkpoint = period;
  h.restart_hosts();
  CHECK(h.count_with(keys, 2) == keys);
  h.kill(1);
  CHECK(h.count_with(keys, 2) == keys);
}

TEST_CASE("an operator's erasure restarts the actor without its state") {
  house h{{.checkpoint = period}, {.hosts = 1}};
  h.tell("a", act::add, 9);
  h.run.advance(2 * period);
  h.run.run_on(1, [](testing::simulated_node& n) {
    n.run().send(detail::start_record_editor(n.system()), detail::erase_record{"rooms", "a"});
  });
  h.run.advance(100ms);
  h.run.run_on(1, [](auto& n) { detail::reload_actor(detail::core_of(n.system()), "rooms", "a"); });
  h.run.advance(100ms);
  CHECK(h.tell("a").count == 0);
}

TEST_CASE("a stored checkpoint is restored with its timer by every later build") {
  std::ifstream file{source_path("tests/store/golden/checkpoint-record.txt")};
  std::string digits, bytes;
  REQUIRE(static_cast<bool>(file >> digits));
  for (std::size_t i = 0; i < digits.size(); i += 2)
    bytes += static_cast<char>(std::stoi(digits.substr(i, 2), nullptr, 16));
  house h{{.checkpoint = period}, {.hosts = 1}};
  h.store().records().write({"s/rooms/a", 0, bytes});
  CHECK(h.tell("a").count == 7);
  CHECK(h.tell("a").rings == 0);
  h.run.advance(61s);
  CHECK(h.tell("a").rings == 1);
}
