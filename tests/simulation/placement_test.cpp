// SPDX-License-Identifier: BSD-3-Clause
// Where keys and singletons run, one event at a time. hand_over_test.cpp has the moves of plain
// keys, and placement_chaos_test.cpp combines the events.
#include "placed_groups.hpp"

#include <coppice/actors/detail/mailbox_reserve_private.hpp>

#include <numeric>

using namespace placed_groups;

namespace {

constexpr int sender = 7;

/// Nodes 0 and 2 use the keys five times a second. Returns how many requests each key has got.
int use_steadily(cluster_of_groups& c, const std::vector<std::string>& keys, millis time) {
  int count = 0;
  for (const millis end = c.now() + time; c.now() < end; c.run.advance(200ms), count += 2)
    for (const std::string& key : keys)
      for (const std::size_t from : {0U, 2U}) c.begin(from, plain_keys, {key});
  return count;
}

class greeter : public actor<next_poll> {
 public:
  greeter(cluster_of_groups* in, std::size_t node) : in_(*in), node_(node) {}
  void started() {
    for (const kind to : all_kinds) send(in_.refs[node_][to], job{"x", sender, to});
  }
  void on(const next_poll&) {}

 private:
  cluster_of_groups& in_;
  const std::size_t node_;
};

}  // namespace

// ---- singletons ---------------------------------------------------------------------------------

TEST_CASE("a singleton keeps its node and its job when its first node returns, or keeps crashing") {
  for (const kind of : {plain_singleton, durable_singleton}) {
    CAPTURE(of);
    cluster_of_groups c{{}};
    c.start();
    const std::uint32_t first = c.host_of(of);
    c.run.end(first, testing::crash::killed);
    c.run.advance(100ms);
    const receipt standby = c.ask(0, of, {"x"}).value();
    const outcome& long_job = c.begin(0, of, {.id = "x", .takes_ms = 12'000});
    for (int i = 0; i < 3; ++i) {
      c.run.start(first);
      c.run.advance(1500ms);
      c.run.end(first, testing::crash::killed);
      c.run.advance(1s);
    }
    c.run.start(first);
    CHECK(c.await(long_job).value().instance == standby.instance);
    CHECK(c.ask(first, of, {"x"}).value().instance == standby.instance);
  }
}

TEST_CASE("a singleton keeps its instance in a pause of 3 s, whenever that begins") {
  cluster_of_groups c{{}};
  c.start();
  const receipt first = c.ask(0, plain_singleton, {"x"}).value();
  for (int i = 0; i < 10; ++i) {
    c.run.stall(first.node, 3s);
    c.run.advance(3s + 700ms + i * 70ms);
  }
  CHECK(c.ask(0, plain_singleton, {"x"}).value().instance == first.instance);
}

TEST_CASE("in a partition, the lease goes to the side with more nodes, and stays there") {
  cluster_of_groups c{{}};
  c.start();
  const std::uint32_t holder = c.host_of(plain_singleton);
  for (std::size_t other = 0; other < 4; ++other) c.cut(holder, other);
  c.run.advance(10s);
  const receipt moved = c.ask(0, plain_singleton, {"x"}, 1s).value();
  CHECK(moved.node != holder);
  c.run.advance(12s);
  CHECK(c.has_logged("a node that this one cannot reach holds its lease"));
  CHECK(c.ask(holder, plain_singleton, {"x"}, 1s).error().message().find("lease") !=
        std::string::npos);
  c.run.mend();
  c.run.advance(5s);
  CHECK(c.ask(holder, plain_singleton, {"x"}).value().instance == moved.instance);
  CHECK_FALSE(c.has_overlap(plain_singleton));
}

TEST_CASE("a singleton stays if the side that has lost it is no larger") {
  for (const kind of : {plain_singleton, durable_singleton}) {
    CAPTURE(of);
    cluster_of_groups c{{}};
    c.start();
    const receipt first = c.ask(0, of, {"x"}).value();
    const std::size_t alone = first.node % 3 + 1;
    for (std::size_t other = 0; other < 4; ++other) c.cut(alone, other);
    c.run.advance(20s);
    CHECK(c.ask(alone, of, {"x"}, 2s).has_value() == (of == durable_singleton));
    c.run.mend();
    c.run.advance(10s);
    CHECK(c.ask(alone, of, {"x"}).value().node == first.node);
    CHECK(c.running(of) == 1);
  }
}

TEST_CASE("with one broken link, a plain singleton moves to a node that all others reach") {
  for (const std::size_t step : {0U, 1U, 2U}) {
    CAPTURE(step);
    cluster_of_groups c{{.adjust = without_relays}};
    c.start();
    const std::uint32_t holder = c.host_of(plain_singleton);
    c.cut(holder, step == 0 ? 0 : (holder + step - 1) % 3 + 1);
    c.run.advance(25s);
    for (std::size_t from = 0; from < 4; ++from) CHECK(c.ask(from, plain_singleton, {"x"}, 1s));
    CHECK_FALSE(c.has_overlap(plain_singleton));
  }
}

TEST_CASE("a plain singleton leaves a hung node one lease after that has become suspect") {
  cluster_of_groups c{{}};
  c.start();
  const std::uint32_t holder = c.host_of(plain_singleton);
  c.run.stall(holder, 10s);
  c.run.advance(6500ms);
  CHECK(c.ask(0, plain_singleton, {"x"}, 100ms).value().node != holder);
  c.run.advance(5s);
  CHECK(c.has_logged("its lease was not renewed in time"));
  CHECK(c.running(plain_singleton) == 1);
}

TEST_CASE("a holder whose peers have failed goes on") {
  cluster_of_groups c{{}};
  c.start();
  const receipt first = c.ask(0, plain_singleton, {"x"}).value();
  for (std::size_t other = 0; other < 4; ++other)
    if (other != first.node) c.run.end(other, testing::crash::powered_off);
  c.run.advance(20s);
  CHECK(c.ask(first.node, plain_singleton, {"x"}).value().instance == first.instance);
}

// ---- plain keys ---------------------------------------------------------------------------------

TEST_CASE("a plain key keeps its instance while its node is unready or paused, or a peer starts") {
  cluster_of_groups c{{}};
  c.start();
  const auto keys = c.keys_on(1, plain_keys, 4);
  int count = 1 + use_steadily(c, keys, 1s);
  c.unready = {1};
  count += use_steadily(c, keys, 3s);
  c.unready = {};
  for (const millis pause : {700ms, 3'000ms}) {
    c.run.stall(1, pause);
    count += use_steadily(c, keys, 4s);
  }
  c.run.end(3, testing::crash::killed);
  c.run.start(3);
  for (const std::string& key : keys) CHECK(c.ask(3, plain_keys, {key}).value().count == count + 1);
}

TEST_CASE("second instances serve a node with a broken link, and end when it is repaired") {
  for (const kind of : {plain_keys, durable_keys}) {
    CAPTURE(of);
    cluster_of_groups c{{.adjust = without_relays}};
    c.start();
    const auto keys = c.keys_on(1, of, 6);
    c.cut(0, 1);
    c.run.advance(20s);
    for (const std::string& key : keys) {
      const int count = c.ask(0, of, {key}).value().count;
      c.run.advance(2s);
      CHECK(c.ask(0, of, {key}).value().count == count + 1);
    }
    c.run.mend();
    REQUIRE(c.run.advance_until([&] { return c.run.all_up(); }, 10s));
    c.run.advance(10s);
    for (const std::string& key : keys) CHECK(c.running(of, key) == 1);
  }
}

// ---- starts and stops ---------------------------------------------------------------------------

TEST_CASE("messages that are sent in `started()` reach every kind of group, from every node") {
  cluster_of_groups* self = nullptr;
  cluster_of_groups c{{.add = [&self](testing::simulated_node& n, children& top) {
    top.add<greeter>("greeter", self, n.index());
  }}};
  self = &c;
  c.run.start(0);  // before any host
  c.run.advance(2s);
  c.start();
  CHECK(c.handled(sender).size() == 4 * all_kinds.size());
  for (std::size_t node = 0; node < 4; ++node) {
    c.run.shut_down(node);
    c.run.advance(1s);
    c.run.start(node);
    c.run.advance(1s);
  }
  CHECK(c.handled(sender).size() == 8 * all_kinds.size());
}

TEST_CASE("a message for a group without a host waits for one, and its node reports that") {
  cluster_of_groups c{{}};
  c.run.start(0);
  for (const kind to : all_kinds) c.send(0, to, {"x"});
  c.run.advance(70s);
  const detail::mailbox_reserve& reserve = *detail::core_of(c.run[0].system()).reserve;
  CHECK(reserve.finding());
  c.run.start(1);
  c.run.advance(20s);
  CHECK_FALSE(reserve.finding());
  const auto by_reason = c.run[0].system().dead_letters();
  CHECK(std::reduce(by_reason.begin(), by_reason.end()) == 0);
}

TEST_CASE("every kind of group finishes its mailbox when its node stops") {
  for (const kind of : all_kinds) {
    CAPTURE(of);
    cluster_of_groups c{{}};
    c.start();
    const std::uint32_t host = c.host_of(of);
    for (int i = 0; i < 50; ++i) c.send(of == replicas ? host : 0, of, {"x", sender, i, 10});
    c.run.advance(100ms);
    c.run.shut_down(host);
    c.run.advance(2s);
    CHECK_FALSE(c.run[host].running());
    CHECK(c.handled(sender) == numbers_below(50));
  }
}

TEST_CASE("hosts that die together fail no durable request") {
  cluster_of_groups c{{.nodes = 7}};
  c.start();
  std::vector<const outcome*> asked;
  asked.reserve(300);
  for (int i = 0; i < 300; ++i)
    asked.push_back(&c.begin(0, durable_keys, {.id = std::to_string(i), .takes_ms = 500}));
  c.run.advance(10ms);
  for (std::size_t node = 1; node <= 4; ++node) c.run.end(node, testing::crash::killed);
  CHECK(std::ranges::count_if(asked, [&c](const outcome* x) { return !c.await(*x); }) == 0);
}
