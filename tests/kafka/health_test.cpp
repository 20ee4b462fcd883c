// SPDX-License-Identifier: BSD-3-Clause
// Producers and consumers that make no progress, although the brokers answer.
#include "client_tools.hpp"

#include <coppice/runtime/engines/kafka/errors_private.hpp>
#include <coppice/runtime/engines/kafka/properties_private.hpp>

using namespace kafka_tools;

TEST_CASE("a member that its group keeps refusing is unhealthy until it has joined") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka};
  kafka.fail(join_group, RD_KAFKA_RESP_ERR_INVALID_SESSION_TIMEOUT, 10'000);
  c.broker->subscribe(true);
  CHECK(c.reports("Invalid session timeout"));
  kafka.clear(join_group);
  CHECK(c.reports(""));
}

TEST_CASE("a partition without a leader is reported, and the lag of the others is still known") {
  if (lacks_mock()) return;
  cluster kafka{2};
  client c{kafka};
  c.fill(100);
  REQUIRE(tools::eventually_equals([&] { return c.broker->lag(); }, 100));
  kafka.command("leader " + kafka.topic + " 0 -1");
  CHECK(c.reports("no leader for 1 of its partitions"));
  CHECK(tools::eventually_satisfies([&] { return c.broker->lag(); },
                                    [](const auto& lag) { return lag > 0 && lag < 100; }));
  CHECK(c.broker->stalled_for(true) >= 2s);
  CHECK(c.broker->stalled_for(false) == 0s);
  CHECK(contains(c.broker->stall_cause(true), "has records that no consumer has finished"));
  kafka.command("leader " + kafka.topic + " 0 1");
  CHECK(c.reports(""));
}

TEST_CASE("a partition with too few replicas is reported before its records expire") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka, {.properties = {"delivery.timeout.ms=600000"}}};
  c.fill(1);
  kafka.fail(produce, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, 10'000);
  c.publish("x");
  CHECK(eventually(
      [&] { return c.broker->poll() && contains(c.health().back(), "fewer in-sync replicas"); }));
  CHECK(c.reports("partition 0 of the Kafka topic"));
  kafka.clear(produce);
  CHECK(c.flush().empty());
  CHECK(c.health().back() == "");
}

TEST_CASE("a member that commits all the time keeps its partitions in a cooperative rebalance") {
  const coppice::queue_config config{
      .properties = {"partition.assignment.strategy=cooperative-sticky"}};
  std::size_t fewest = 0;
  // A rebalance can still begin between the committer's probe and its commit.
  for (int round = 0; round < 3 && fewest == 0; ++round) {
    if (round > 0) MESSAGE("the partitions were lost");
    cluster kafka{8};
    client first{kafka, config}, second{kafka, config};
    first.fill(20'000);
    first.join(8);
    second.broker->subscribe(true);
    fewest = 8;
    int steps = 0;
    const auto has_rebalanced = [&] {
      second.step();
      if (++steps % 10 == 0 && !first.owned.empty())
        first.broker->commit({{first.owned.begin()->first, steps}});
      fewest = std::min(fewest, first.owned.size());
      return second.owned.size() == 4;
    };
    REQUIRE(first.steps_until(has_rebalanced, 1));
  }
  CHECK(fewest == 4);
}

TEST_CASE("the known faults of older libraries are named") {
  using namespace coppice::detail::kafka;
  coppice::queue_config config{.properties = {"partition.assignment.strategy=cooperative-sticky"}};
  config.sasl = "SCRAM-SHA-512";
  CHECK(library_warnings(config, 0x020600ff).size() == 2);
  CHECK(library_warnings(config, 0x020601ff).size() == 1);
  CHECK(library_warnings(config, 0x020a00ff).empty());
  CHECK(library_warnings({}, 0x020002ff).empty());
  CHECK(contains(describe(RD_KAFKA_RESP_ERR__AUTHENTICATION, {}, config), "Kafka 4") ==
        (rd_kafka_version() < 0x02060100));
}
