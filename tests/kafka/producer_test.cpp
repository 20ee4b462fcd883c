// SPDX-License-Identifier: BSD-3-Clause
#include <algorithm>
#include <atomic>
#include <optional>

#include "client_tools.hpp"

using namespace kafka_tools;

TEST_CASE("a record keeps its key, value, headers and timestamp, and empty is not null") {
  cluster kafka{1};
  client c{kafka};
  const std::int64_t now = std::chrono::system_clock::now().time_since_epoch() / 1ms - 5'000;
  const std::string names{"\0\xff", 2};
  c.broker->attach_names(names);
  c.publish("first", {.traceparent = "00-ab-cd-01",
                      .enqueued_ms = now,
                      .key = "k",
                      .event = "e",
                      .deferral = "tag"});
  c.publish("", {.key = ""});
  c.publish("no key");
  REQUIRE(c.flush().empty());
  c.join(1);
  c.read(3);
  CHECK(c.records[0].value == "first");
  CHECK(c.records[0].names == names);
  CHECK(c.records[0].with.key == "k");
  CHECK(c.records[0].with.event == "e");
  CHECK(c.records[0].with.deferral == "tag");
  CHECK(c.records[0].with.traceparent == "00-ab-cd-01");
  CHECK(c.records[0].with.enqueued_ms == now);
  CHECK(c.records[1].value == "");
  CHECK(c.records[1].with.key == "");
  CHECK(c.records[1].with.enqueued_ms > now);
  CHECK(!c.records[2].with.key);
}

TEST_CASE("keys go to the partitions that the Java client selects") {
  // The hashes that Apache Kafka's UtilsTest expects of murmur2.
  const std::map<std::string, std::int32_t> hashes{{"21", -973'932'308},
                                                   {"foobar", -790'332'482},
                                                   {"a-little-bit-long-string", -985'981'536},
                                                   {"a-little-bit-longer-string", -1'486'304'829},
                                                   {"abc", 479'470'107}};
  constexpr int partitions = 31;
  cluster kafka{partitions};
  client c{kafka};
  for (const auto& [key, hash] : hashes) c.publish("x", {.key = key});
  REQUIRE(c.flush().empty());
  c.join(partitions);
  c.read(hashes.size());
  for (const auto& r : c.records)
    CHECK(r.partition == (hashes.at(r.with.key.value_or("")) & 0x7fff'ffff) % partitions);
}

TEST_CASE("a delivery report ends a wait, and nothing is called after forget") {
  cluster kafka{1};
  client c{kafka};
  std::atomic<int> calls{0};
  c.fill(1);
  c.broker->wait([] {});  // takes the signal of that report
  c.broker->wait([&] { ++calls; });
  c.publish("x");
  CHECK(tools::eventually_equals([&] { return calls.load(); }, 1));
  REQUIRE(c.flush().empty());
  const auto token = std::make_shared<int>();
  c.broker->wait([token] {});
  c.broker->forget();
  CHECK(token.use_count() == 1);
  c.fill(1);  // a restarted actor uses the same object
}

TEST_CASE("an oversized record is invalid, whether the client or the broker finds it") {
  cluster kafka{1};
  client c{kafka};
  const auto sent = c.broker->publish(100, std::string(2'000'000, 'x'), {});
  REQUIRE(!sent);
  CHECK(sent.error().code() == errc::invalid);
  CHECK(contains(sent.error().message(), "max.message.bytes"));
  if (lacks_mock()) return;
  kafka.fail(produce, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, 1);
  c.publish("x");
  const auto failed = c.flush();
  REQUIRE(failed.size() == 1);
  CHECK(failed[0].why.code() == errc::invalid);
  c.fill(1);
  CHECK(c.health() == std::vector<std::string>{""});
}

TEST_CASE("retries, leader moves and the loss of one broker keep the order and are no outage") {
  if (lacks_mock()) return;
  cluster kafka{3};
  client c{kafka, {.properties = {"max.in.flight=1"}}};  // see mock_cluster.cpp
  int number = 0;
  for (const char* fault : {"rotate", "down 1", "up 1", "down 2", "rotate", "up 2", "down 3"}) {
    kafka.fail(produce, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, 1);
    for (int i = 0; i < 100; ++i, ++number)
      c.publish(std::to_string(number), {.key = std::to_string(number % 10)});
    kafka.command(fault);
    REQUIRE(c.flush().empty());
  }
  c.join(3);
  std::map<int, int> last;
  std::set<int> seen;
  REQUIRE(c.steps_until([&] {
    for (const auto& r : std::exchange(c.records, {}))
      if (const int n = std::stoi(r.value.value_or("")); seen.insert(n).second)
        CHECK(std::exchange(last[n % 10], n) <= n);
    return seen.size() == 700;
  }));
  CHECK(c.health() == std::vector<std::string>{""});
}

TEST_CASE("without brokers there is an outage, and open drops what was not sent") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka};
  c.fill(1);
  for (const char* fault : {"down 1", "down 2", "down 3"}) kafka.command(fault);
  CHECK(c.reports("no Kafka broker answers"));
  c.publish("dropped");
  CHECK(!c.broker->open(0));
  const auto failed = c.flush();
  REQUIRE(failed.size() == 1);
  CHECK(failed[0].why.code() == errc::timeout);  // librdkafka does not tell whether it was sent
  kafka.command("up 2");
  CHECK(c.reports(""));
  CHECK(c.broker->open(0));
  c.fill(1);
}

TEST_CASE("a missing topic is an outage until it is created") {
  if (lacks_mock()) return;
  cluster kafka{1};
  kafka.set_topic_error(RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART);
  client c{kafka};
  c.broker->subscribe(true);
  CHECK(c.reports("does not exist; create it"));
  CHECK(c.broker->outage());
  kafka.set_topic_error(RD_KAFKA_RESP_ERR_NO_ERROR);
  CHECK(c.reports(""));
  c.fill(1);
  c.read(1);
}

TEST_CASE("a missing permission names the topic") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka};
  c.fill(1);
  SUBCASE("to describe it") { kafka.set_topic_error(RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED); }
  SUBCASE("to write to it") {
    kafka.fail(produce, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED, 1);
    c.publish("x");
    const auto failed = c.flush();
    REQUIRE(failed.size() == 1);
    CHECK(failed[0].why.code() == errc::unreachable);
  }
  CHECK(c.reports(("no permission for the Kafka topic '" + kafka.topic).c_str()));
}

TEST_CASE("a record with headers that librdkafka refuses fails, and the producer recovers") {
  if (lacks_mock()) return;
  cluster kafka{1};
  // By default, librdkafka waits 30 s before it believes that a topic is missing.
  const coppice::queue_config impatient{.properties = {"topic.metadata.propagation.max.ms=100",
                                                       "topic.metadata.refresh.interval.ms=200"}};
  std::optional<client> c;
  SUBCASE("a produce request was denied") {
    c.emplace(kafka).fill(1);
    kafka.fail(produce, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED, 1'000);
  }
  SUBCASE("the topic is created late") {
    kafka.set_topic_error(RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART);
    c.emplace(kafka, impatient);
  }
  SUBCASE("the metadata reports an existing topic as missing") {
    c.emplace(kafka, impatient).fill(1);
    kafka.set_topic_error(RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART);
  }
  c->broker->attach_names("names");
  std::uint64_t number = 100;
  const auto publish = [&] {
    return c->broker->publish(++number, "x", {.traceparent = "00-ab-cd-01"});
  };
  REQUIRE(eventually([&] { return c->broker->poll() && !publish(); }, broker_polling));
  const auto refused = publish();
  REQUIRE(!refused);
  CHECK(refused.error().code() == errc::unreachable);

  kafka.clear(produce);
  kafka.set_topic_error(RD_KAFKA_RESP_ERR_NO_ERROR);
  REQUIRE(eventually([&] { return c->broker->poll() && publish(); }, broker_polling));
  CHECK(eventually([&] {
    const auto kept = c->broker->poll().value().kept;
    return std::count(kept.begin(), kept.end(), number) == 1;
  }));
}

TEST_CASE("a record that the broker may have stored fails with a timeout") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka, {.properties = {"delivery.timeout.ms=3000"}}};
  c.fill(1);
  SUBCASE("too few replicas") {
    kafka.fail(produce, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND, 1'000);
  }
  SUBCASE("a replaced leader") {
    kafka.fail(produce, RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION, 1'000);
  }
  c.publish("x");
  const auto failed = c.flush();
  REQUIRE(failed.size() == 1);
  CHECK(failed[0].why.code() == errc::timeout);
  CHECK(c.reports("min.insync.replicas"));
}

TEST_CASE("a new producer takes over after a fatal error") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka};
  c.fill(1);
  kafka.fail(produce, RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER, 1);
  c.publish("x");
  CHECK(c.flush().size() == 1);
  REQUIRE(eventually([&] { return c.broker->poll() && c.broker->publish(100, "y", {}); },
                     broker_polling));
  CHECK(eventually([&] { return c.broker->poll()->kept == std::vector<std::uint64_t>{100}; }));
  CHECK(c.reports(""));
}

TEST_CASE("a stall is part of the health, and no outage") {
  cluster kafka{1};
  client c{kafka};
  CHECK(c.reports(""));
  c.broker->report_stalled("the topic was recreated");
  CHECK(c.reports("recreated"));
  CHECK(!c.broker->outage());
  c.broker->report_stalled({});
  CHECK(c.reports(""));
}

TEST_CASE("a refused property is reported even without a cluster file") {
  cluster kafka{1};
  client c{kafka, {.properties = {"acks=0"}}};
  CHECK(!c.broker->open(0));
  CHECK(!c.broker->publish(1, "x", {}));
  CHECK(c.reports("queue.properties sets \"acks\""));
}
