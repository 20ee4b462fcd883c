// SPDX-License-Identifier: BSD-3-Clause
// What must not cause a bypass, and what a bypass must not do.
#include "steady_callers.hpp"

using namespace steady_callers;

namespace {

void check_nothing_has_moved(busy_cluster& c) {
  c.finish();
  CHECK_FALSE(c.groups.has_logged("is bypassed"));
  std::map<std::pair<kind, std::string>, std::uint32_t> hosts;
  for (const instance& each : c.groups.instances)
    if (each.of != replicas)
      CHECK(hosts.try_emplace({each.of, each.key}, each.node).first->second == each.node);
  for (const kind of : all_kinds) CHECK(c.repeats(of) == 0);
  for (const call& each : c.calls) REQUIRE((!each.failure && each.runs <= 1));
}

struct large_change {
  static constexpr std::string_view name = "test.large_change";
  std::string id;
  static constexpr auto key = &large_change::id;
  using reply = finding;
};
class large_replier : public durable<tally, large_change> {
 public:
  finding on(const large_change&) { return {std::string(300'000 + ++change().count, 'x')}; }
};

}  // namespace

TEST_CASE("short pauses move no key") {
  busy_cluster c{{}};
  for (int i = 0; i < 20; ++i) {
    c.run.stall(1 + c.run.any(3), 150ms);
    c.run.advance(millis{160 + c.run.any(200)});
  }
  check_nothing_has_moved(c);
}

TEST_CASE("a distant link moves no key") {
  busy_cluster c{{.interval = 50ms, .settling = 5s, .adjust = [](testing::simulation_options& o) {
                    o.network.delay = 250ms;
                    o.network.jitter = 30ms;
                  }}};
  c.run.advance(10s);
  check_nothing_has_moved(c);
}

TEST_CASE("handlers that await move no key") {
  busy_cluster c{{.targets = {to_durable_keys, to_idempotent_replicas, to_queue},
                  .interval = 400ms,
                  .keys = 200,
                  .takes_ms = 3'000}};
  c.run.advance(10s);
  check_nothing_has_moved(c);
}

TEST_CASE("large messages on a slow link move no key") {
  busy_cluster c{{.nodes = 3,
                  .targets = {to_durable_keys, to_durable_singleton},
                  .interval = 100ms,
                  .adjust = [](testing::simulation_options& o) {
                    o.network.bandwidth = 500;
                    o.network.room = 64 << 10;
                  }}};
  lookup large;
  SUBCASE("in requests") { large.payload.resize(std::size_t{3} << 20); }
  SUBCASE("in replies") { large.reply_bytes = 3 << 20; }
  std::optional<testing::executor::question<lookup>> asked;
  c.run.run_on(0, [&](testing::simulated_node& n) {
    asked.emplace(n.run().begin_ask(c.lookups[0], large, 30s));
  });
  REQUIRE(c.run.advance_until([&asked] { return asked->answered(); }, 30s));
  CHECK(c.longest_wait(to_durable_keys) > 4s);
  check_nothing_has_moved(c);
}

TEST_CASE("no node is bypassed while the workers of all are busy") {
  busy_cluster c{{.targets = {to_durable_keys, to_durable_singleton, to_idempotent_replicas}}};
  for (const bool is_stuck : {true, false}) {
    for (std::size_t node = 1; node < c.run.size(); ++node) c.set_stuck(node, is_stuck);
    c.run.advance(5s);
  }
  check_nothing_has_moved(c);
}

TEST_CASE("a bypass moves no plain key or singleton, and repeats no plain request") {
  busy_cluster c{
      {.targets = {to_replicas, to_plain_keys, to_plain_singleton}, .adjust = without_relays}};
  const std::size_t victim = c.groups.host_of(plain_singleton);
  SUBCASE("a pause") { c.run.stall(victim, 3s); }
  SUBCASE("a broken link") { c.groups.cut(0, victim); }
  c.run.advance(2500ms);
  CHECK(c.view(0, victim).bypassed);
  c.finish();
  for (const kind of : {replicas, plain_keys, plain_singleton}) {
    CHECK(c.repeats(of) == 0);
    CHECK(c.failures(static_cast<target>(of)) == 0);
  }
  for (const instance& each : c.groups.instances)
    if (each.of != durable_singleton) CHECK(each.is_running());
}

TEST_CASE("requests stay with a bypassed node if their group has no other") {
  busy_cluster c{{.nodes = 2}};
  c.run.stall(1, 2s);
  c.run.advance(3s);
  c.finish();
  CHECK(c.view(0, 1).bypasses == 1);
  CHECK_FALSE(c.groups.has_logged("failover"));
  for (const call& each : c.calls) REQUIRE(!each.failure);
}

TEST_CASE("flapping nodes make no slow message a dead letter, and no slow request `crashed`") {
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CAPTURE(seed);
    busy_cluster c{{.seed = seed,
                    .targets = {to_durable_keys, to_idempotent_replicas, to_queue},
                    .interval = 500ms,
                    .keys = 500,
                    .takes_ms = 2'500}};
    for (int i = 0; i < 24; ++i) {
      c.run.stall(seed == 1 ? 1 : 1 + c.run.any(3), millis{750 + c.run.any(500)});
      c.run.advance(millis{1'300 + c.run.any(1'000)});
    }
    c.finish();
    c.run.advance(30s);
    CHECK(c.view(0, 1).bypasses > 0);
    for (const call& each : c.calls) {
      REQUIRE(!each.failure);
      if (each.to == to_consumer) REQUIRE(each.is_finished);
    }
    CHECK(c.is_consistent(to_durable_keys));
    CHECK_FALSE(c.groups.has_logged("dead letter"));
  }
}

TEST_CASE("a recalled request gets a reply that is too large for the record") {
  std::map<std::size_t, ref<large_change>> groups;
  cluster_of_groups c{{.nodes = 3,
                       .has_only_plain_keys = true,
                       .add =
                           [&groups](testing::simulated_node& n, children& top) {
                             groups[n.index()] =
                                 top.keyed<large_replier>({.id = "large", .role = "host"});
                           },
                       .adjust = without_relays}};
  c.start();
  const auto begin = [&](const std::string& key) {
    std::optional<testing::executor::question<large_change>> asked;
    c.run.run_on(0, [&](testing::simulated_node& n) {
      asked.emplace(n.run().begin_ask(groups[0], large_change{key}, 20s));
    });
    return asked;
  };
  std::vector<std::optional<testing::executor::question<large_change>>> asked;
  for (int key = 0; key < 8; ++key) begin(std::to_string(key));
  c.run.advance(1s);
  c.run.cut(1, 0);
  for (int key = 0; key < 8; ++key) asked.push_back(begin(std::to_string(key)));
  REQUIRE(c.run.advance_until([&c] { return c.has_logged("durable actors and queues"); }, 1s));
  SUBCASE("the retry ends first") { c.run.advance(1s); }
  SUBCASE("the late reply comes first") { c.run.stall(2, 300ms); }
  c.run.mend();
  c.run.advance(1s);
  for (auto& each : asked) {
    REQUIRE(each->answered());
    const auto reply = each->take();
    CHECK((reply && reply->payload.size() == 300'002));
  }
  groups.clear();
}

TEST_CASE("commits are not delayed for ever after a machine is lost") {
  busy_cluster c{{.nodes = 3, .targets = {}}};
  const auto& has_gaps = detail::context_of(detail::core_of(c.run[1].system())).may_have_two_owners;
  c.run.end(2, testing::crash::powered_off);
  c.run.advance(10s);
  CHECK(has_gaps.load());
  c.run.advance(60s);
  CHECK_FALSE(has_gaps.load());
}
