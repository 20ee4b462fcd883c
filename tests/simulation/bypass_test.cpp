// SPDX-License-Identifier: BSD-3-Clause
// How long callers wait for a node that fails silently: the table of docs/operating/failover.md.
#include "seeds.hpp"
#include "steady_callers.hpp"

using namespace steady_callers;

namespace {

/// Checks the waits of all callers but those on the node `except`, and what must always hold.
void check_waits(busy_cluster& c, std::optional<std::size_t> except, millis requests,
                 millis queues) {
  for (const target to :
       {to_idempotent_replicas, to_durable_keys, to_durable_singleton, to_queue, to_consumer}) {
    CAPTURE(static_cast<int>(to));
    CHECK(c.longest_wait(to, except).count() <= (to >= to_queue ? queues : requests).count());
    CHECK(c.failures(to, except) == 0);
  }
  CHECK(c.repeats(replicas) == 0);
  CHECK(c.is_consistent(to_durable_keys));
  CHECK(c.is_consistent(to_durable_singleton));
}

/// The node of the durable singleton, which also has a share of everything else.
std::size_t victim_of(busy_cluster& c) { return c.groups.host_of(durable_singleton); }

std::uint32_t partitions_on(busy_cluster& c, std::size_t node) {
  std::uint32_t count = 0;
  c.run.run_on(node, [&](testing::simulated_node& n) {
    const auto group = detail_ref::make<detail::group_ref>(detail_ref::get(c.queues[node]));
    count = n.run().ask(group, detail::get_group_state{}).value().running;
  });
  return count;
}

}  // namespace

TEST_CASE("callers wait at most 10 ms for a killed node, and consumers 100 ms") {
  busy_cluster c{{.store_latency = 0ms}};
  const std::size_t victim = victim_of(c);
  c.run.end(victim, testing::crash::killed);
  c.run.advance(1s);
  c.is_on = false;
  c.run.advance(1s);
  check_waits(c, victim, 10ms, 10ms);
}

TEST_CASE("a lost node's partitions start without waiting for a request") {
  busy_cluster c{{.targets = {}, .store_latency = 0ms}};
  const auto running = [&c](std::size_t node) { return partitions_on(c, node); };
  const std::uint32_t all = running(1) + running(2) + running(3);
  REQUIRE(running(1) > 0);
  c.run.end(1, testing::crash::killed);
  c.run.advance(50ms);
  CHECK(running(2) + running(3) == all);
}

TEST_CASE("callers wait at most a second for a silent node or link" * seeds::suite()) {
  const seeds all{8, 800};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    const std::uint64_t fault = seed % 8;
    CAPTURE(seed);
    busy_cluster c{{.seed = seed, .nodes = 3 + seed / 8 % 2}};
    c.run.advance(millis{c.run.any(100)});
    const std::size_t victim = victim_of(c), other = victim == 1 ? 2 : 1;
    switch (fault) {
      case 0: c.run.stall(victim, millis{500 + c.run.any(2'000)}); break;
      case 1: c.run.stall(victim, 6s); break;
      case 2: c.run.end(victim, testing::crash::powered_off); break;
      case 3: c.groups.cut(0, victim); break;
      case 4: c.groups.cut(other, victim); break;
      case 5: c.run.cut(other, victim); break;
      case 6: c.run.cut(victim, other); break;
      default:
        for (std::size_t each = 0; each < c.run.size(); ++each) c.groups.cut(each, victim);
    }
    c.run.advance(fault == 0 ? 3s : 6500ms);
    c.run.mend();
    c.run.advance(1s);
    c.is_on = false;
    c.run.advance(1s);
      // During a cut, the victim's own callers are served too.
    if (fault <= 2) check_waits(c, victim, 1s, 1200ms);
    else check_waits(c, {}, 1s, 3s);
  }
}

TEST_CASE("the recalled requests of a node that returns from a long pause block no key") {
  // With this seed, the node passes keys on as soon as it runs again.
  for (const millis pause : {6s, 8s}) {
    busy_cluster c{{.seed = 73}};
    c.run.advance(millis{c.run.any(100)});
    const std::size_t victim = victim_of(c);
    c.run.stall(victim, pause);
    c.run.advance(pause + 50ms);
    const auto& others = detail::context_of(detail::core_of(c.run[0].system()));
    CHECK(others.may_have_two_owners.load());
    c.finish();
    check_waits(c, victim, 1s, 1200ms);
  }
}

TEST_CASE("without a bypass, callers wait until a silent node is unreachable") {
  busy_cluster c{{.adjust = [](testing::simulation_options& o) { o.liveness.bypass_after = 0ms; }}};
  const std::size_t victim = victim_of(c);
  c.run.stall(victim, 6s);
  c.run.advance(6s);
  CHECK(c.longest_wait(to_durable_keys, victim) > 4s);
}

TEST_CASE("callers wait at most three seconds for a node whose workers are stuck") {
  busy_cluster c{{}};
  const std::size_t victim = victim_of(c);
  c.set_stuck(victim, true);
  c.run.advance(5s);
  CHECK(c.view(0, victim).opinion == opinion::up);
  CHECK(c.view(0, victim).bypassed);
  CHECK(c.groups.has_logged("is bypassed: it has no worker free"));
  c.set_stuck(victim, false);
  c.finish();
  CHECK_FALSE(c.view(0, victim).bypassed);
  CHECK(c.view(0, victim).bypasses == 1);
  CHECK(c.longest_wait(to_idempotent_replicas, victim) <= 1s);
  check_waits(c, victim, 3s, 4s);
}

TEST_CASE("a node that keeps pausing stays bypassed, and gives up its own keys") {
  busy_cluster c{{}};
  const std::size_t victim = victim_of(c);
  std::size_t deeds_before = 0;
  for (int i = 0; i < 12; ++i) {
    if (i == 6) deeds_before = c.groups.deeds.size();
    c.run.stall(victim, 760ms);
    c.run.advance(800ms);
  }
  for (const deed& each : std::span{c.groups.deeds}.subspan(deeds_before)) {
    const instance& by = c.groups.instances[static_cast<std::size_t>(each.instance)];
    if (by.of != replicas) REQUIRE(by.node != victim);
  }
  CHECK(c.share_of_slow(to_durable_singleton, victim) <= 0.4);
  c.run.advance(3s);
  c.finish();
  c.run.advance(11s);  // for the hold, and then for the substitute's last callers
  check_waits(c, victim, 1s, 1200ms);
  CHECK(victim_of(c) == victim);
  CHECK(c.groups.running(durable_singleton) == 1);
}

TEST_CASE("both owners of a busy partition progress") {
  const auto longest_wait = [](bool yields, std::uint64_t seed) {
    busy_cluster c{{.seed = seed, .targets = {to_queue}, .keys = 1, .adjust = without_relays}};
    for (std::size_t node = 0; node < c.run.size(); ++node)
      detail::context_of(detail::core_of(c.run[node].system())).rules.yield_to_other_owner = yields;
    for (std::size_t owner = 1; owner < c.run.size(); ++owner) {
      c.groups.cut(0, owner);
      c.run.advance(5s);
      c.run.mend();
      c.run.advance(2s);
    }
    return c.longest_wait(to_queue);
  };
  for (std::uint64_t seed = 1; seed <= 8; ++seed) CHECK(longest_wait(true, seed) <= 1500ms);
  CHECK(longest_wait(false, 1) > 3s);
}

TEST_CASE("a broken link stalls no queue, also on five hosts and with a slower store") {
  for (const auto& [hosts, latency] :
       {std::pair{3u, 2ms}, {5u, 2ms}, {3u, 10ms}, {5u, 10ms}, {3u, 25ms}}) {
    INFO(hosts, " hosts, ", latency.count(), " ms");
    busy_cluster c{
        {.nodes = 1 + hosts, .targets = {to_queue}, .keys = 1'000, .store_latency = latency}};
    const auto requests = [&c] {
      std::uint64_t sum = 0;
      for (std::size_t i = 0; i < c.run.size(); ++i) sum += c.run[i].cluster().traffic().asks_sent;
      return sum;
    };
    const std::uint64_t before = requests();

    c.groups.cut(1, 2);
    c.run.advance(5s);

    CHECK(c.longest_wait(to_queue).count() <= 3'000);
    CHECK(c.longest_wait(to_consumer).count() <= 3'000);
    CHECK(c.failures(to_queue) == 0);
    CHECK(requests() - before <= c.calls.size() / 2);  // each message has two calls
  }
}

TEST_CASE("a substitute partition stays while it is used, and leaves afterwards") {
  busy_cluster c{{.targets = {to_queue}, .keys = 1, .adjust = without_relays}};
  const auto running = [&c] {
    return partitions_on(c, 1) + partitions_on(c, 2) + partitions_on(c, 3);
  };
  for (std::size_t owner = 1; running() == detail::queue_lanes; ++owner) {
    REQUIRE(owner < c.run.size());
    c.run.mend();
    c.groups.cut(0, owner);
    c.run.advance(1500ms);
  }

  for (int i = 0; i < 1'000; ++i) {
    c.run.advance(3ms);
    REQUIRE(running() == detail::queue_lanes + 1);
  }
  c.is_on = false;
  c.run.advance(1500ms);

  CHECK(running() == detail::queue_lanes);
}

TEST_CASE("an owner delivers what another node has enqueued in its partition") {
  busy_cluster c{{.targets = {to_queue}, .adjust = without_relays}};
  c.groups.cut(0, 1);
  // Only the node that cannot reach the owner enqueues, so no commit of the owner conflicts.
  c.is_on = false;
  c.run.advance(200ms);
  c.only_from = 0;
  c.is_on = true;
  c.run.advance(4s);
  c.is_on = false;
  c.run.advance(3s);
  CHECK(c.longest_wait(to_consumer) <= 3s);
}

TEST_CASE("a node that is bypassed for its relapses takes over when the only other host hangs") {
  busy_cluster c{{.nodes = 3}};
  for (int i = 0; i < 5; ++i) {
    c.run.stall(1, 900ms);
    c.run.advance(i < 4 ? 7s : 1500ms);
  }
  REQUIRE(c.view(0, 1).bypassed);
  c.run.stall(2, 4s);
  c.run.advance(4500ms);
  c.finish();
  for (const target to : {to_idempotent_replicas, to_durable_keys, to_durable_singleton, to_queue})
    for (const call& each : c.calls)
      if (each.to == to && each.from == 0) REQUIRE(each.ended - each.began <= 1200ms);
  CHECK(c.is_consistent(to_durable_keys));
}
