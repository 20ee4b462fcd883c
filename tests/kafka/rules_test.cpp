// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/health_private.hpp>
#include <coppice/runtime/engines/kafka/offsets_private.hpp>
#include <coppice/runtime/engines/kafka/properties_private.hpp>
#include <coppice/runtime/queue/detail/queue_progress.hpp>

#include <doctest/doctest.h>

#include <map>

namespace {

using namespace coppice::detail::kafka;
using namespace std::chrono_literals;

/// What reading a cluster file with these properties reports; empty if it is accepted.
std::string verdict(const std::string& properties) {
  const auto read = coppice::parse_config(
      "[cluster]\nname = 'shop'\n[tls]\ninsecure = true\n"
      "[[node]]\nname = 'a'\naddress = '127.0.0.1:7101'\n"
      "[[queue]]\nname = 'q'\nurl = 'kafka://127.0.0.1'\nproperties = [" +
          properties + "]\n",
      "cluster.toml");
  return read ? "" : read.error().message();
}

void check_contains(const std::string& text, const std::string& part) {
  INFO(text);
  CHECK_MESSAGE(text.find(part) != std::string::npos, part);
}

std::map<std::string, std::string> effective(const property_list& list) {
  std::map<std::string, std::string> all;
  for (const auto& [name, value] : list) all[name] = value;
  return all;
}

}  // namespace

TEST_CASE("tuning properties are accepted, and override the defaults" *
          doctest::test_suite("real_time")) {
  CHECK(verdict("'compression.type=lz4', 'message.max.bytes=5000000', 'client.rack=a', "
                "'partition.assignment.strategy=cooperative-sticky'") == "");
  auto all = effective(tuning_properties({.properties = {"linger.ms=20"}}, RD_KAFKA_PRODUCER));
  CHECK(all["linger.ms"] == "20");
  CHECK(all["acks"] == "all");
  CHECK(delivery_timeout({}) == 30s);
  CHECK(delivery_timeout({.properties = {"topic.message.timeout.ms=5000"}}) == 5s);
  CHECK(all["enable.idempotence"] == "true");
  CHECK(all["allow.auto.create.topics"] == "false");
}

TEST_CASE("a property that would break a guarantee is refused under each of its names") {
  for (const std::string property : {"acks=1",
                                     "request.required.acks=1",
                                     "topic.acks=1",
                                     "topic.request.required.acks=0",
                                     "enable.idempotence=false",
                                     "partitioner=random",
                                     "topic.partitioner=random",
                                     "enable.auto.commit=true",
                                     "auto.commit.enable=true",
                                     "topic.enable.auto.commit=true",
                                     "enable.auto.offset.store=true",
                                     "auto.offset.reset=latest",
                                     "topic.auto.offset.reset=latest",
                                     "isolation.level=read_uncommitted",
                                     "transactional.id=a",
                                     "delivery.report.only.error=true",
                                     "group.instance.id=a",
                                     "test.mock.num.brokers=1",
                                     "enable.ssl.certificate.verification=false",
                                     "ssl.endpoint.identification.algorithm=none",
                                     "plugin.library.paths=x",
                                     "topic.blacklist=.*",
                                     "debug=all"}) {
    const std::string said = verdict('\'' + property + '\'');
    check_contains(said, "queue.properties sets \"" + property.substr(0, property.find('=')) + '"');
    check_contains(said, "remove it");
  }
}

TEST_CASE("a property with a key of its own names that key, and no secret is shown") {
  for (const auto& [name, key] :
       std::map<std::string, std::string>{{"bootstrap.servers", "queue.url"},
                                          {"metadata.broker.list", "queue.url"},
                                          {"security.protocol", "queue.url"},
                                          {"group.id", "queue.group"},
                                          {"sasl.mechanism", "queue.sasl"},
                                          {"sasl.mechanisms", "queue.sasl"},
                                          {"sasl.password", "queue.password"},
                                          {"sasl.oauthbearer.client.secret", "queue.sasl"},
                                          {"ssl.key.password", "queue.key"},
                                          {"ssl.ca.location", "queue.ca"}}) {
    const std::string said = verdict('\'' + name + "=hunter2'");
    check_contains(said, key);
    CHECK(said.find("hunter2") == std::string::npos);
  }
}

TEST_CASE("unknown properties, invalid values and invalid combinations are reported" *
          doctest::test_suite("real_time")) {
  check_contains(verdict("'lingering.ms=5'"), "does not know");
  check_contains(verdict("'linger.ms=soon'"), "refuses the value");
  check_contains(verdict("'delivery.timeout.ms=0'"), "wait forever");
  check_contains(verdict("'max.in.flight=6'"), "max.in.flight");
  check_contains(verdict("'session.timeout.ms=400000'"), "max.poll.interval.ms");
}

TEST_CASE("TLS needs a CA, and verifies host names") {
  CHECK(!connection_properties({.url = "kafka+ssl://a"}));
  auto all = effective(*connection_properties({.url = "kafka+ssl://a,[::1]:9", .ca = "ca.crt"}));
  CHECK(all["bootstrap.servers"] == "a:9092,[::1]:9");
  CHECK(all["security.protocol"] == "ssl");
  CHECK(all["ssl.ca.location"] == "ca.crt");
  CHECK(all["ssl.endpoint.identification.algorithm"] == "https");
}

TEST_CASE("an offset counts unless another generation has committed it") {
  CHECK(commit_metadata(7) == "coppice-generation=7");  // it is stored on brokers
  CHECK(usable_offset(5, commit_metadata(1), 1) == 5);
  CHECK(usable_offset(5, "", 1) == 5);
  CHECK(usable_offset(5, "another program", 1) == 5);
  CHECK(!usable_offset(5, commit_metadata(10), 1));
  CHECK(!usable_offset(RD_KAFKA_OFFSET_INVALID, "", 1));
  CHECK(read_group_offset(5, "", 1).is_foreign);
  CHECK(!read_group_offset(5, commit_metadata(1), 1).is_foreign);
  CHECK(!read_group_offset(RD_KAFKA_OFFSET_INVALID, "", 1).is_foreign);
}

TEST_CASE("lag counts only records that the log still has") {
  CHECK(partition_lag(10, 30, 25) == 5);
  CHECK(partition_lag(10, 30, 30) == 0);
  CHECK(partition_lag(10, 30, 3) == 20);
  CHECK(partition_lag(10, 30, std::nullopt) == 20);
  CHECK(partition_lag(0, 4, 100) == 4);  // the topic was recreated
}

TEST_CASE("a cursor finds gaps after a commit, a record or the end of the log") {
  CHECK(!cursor{std::nullopt}.gap_before(100));
  cursor at{10};
  CHECK(!at.gap_before(10));
  CHECK(at.gap_before(15) == 10);
  CHECK(at.accept(15, 1'000));
  CHECK(at.gap_before(17) == 16);
  at.reached_end(17);  // offset 16 is a transaction marker
  CHECK(!at.gap_before(17));
  CHECK(!at.accept(15, 1'000));
  CHECK(at.accept(15, 2'000));  // another record at a reused offset
}

TEST_CASE("one failed probe is no outage, and two are") {
  health h;
  const health::time_point now{};
  CHECK(!h.problem(now));
  h.answered({});
  h.connection_failed("refused", false);
  h.unanswered(now, false, "no answer");
  CHECK(h.problem(now) == "");
  h.unanswered(now, false, "no answer");
  CHECK(h.outage() == "refused");
  h.connection_failed("wrong password", true);
  h.connection_failed("refused", false);
  h.unanswered(now, false, "no answer");
  CHECK(h.problem(now) == "wrong password");
  h.answered({});
  CHECK(h.problem(now) == "");
  h.answered("no topic");
  CHECK(h.outage() == "");
  h.answered("no topic");
  CHECK(h.outage() == "no topic");
}

TEST_CASE("a silent broker is an outage only if nothing else answers for a while") {
  health h;
  health::time_point now{};
  for (int i = 0; i < 30; ++i, now += 2s) {
    h.unanswered(now, true, "silent");
    if (i % 5 == 0) h.publish_confirmed();
    REQUIRE(h.outage() == "");
  }
  h.unanswered(now + health::silence_limit, true, "silent");
  CHECK(h.outage() == "silent");
}

TEST_CASE("failed publishes, denied consumers and stalls are problems that stop no publish") {
  health h;
  const health::time_point now{};
  h.publish_failed(now, "no replicas");
  h.answered({});
  CHECK(h.problem(now) == "no replicas");
  CHECK(h.problem(now + health::hold_time) == "");
  h.publish_confirmed();
  h.consumer_denied("no permission");
  CHECK(h.problem(now) == "no permission");
  h.stalled("recreated");
  CHECK(h.problem(now) == "recreated");
  CHECK(h.outage() == "");
}

TEST_CASE("a lack of replicas is a problem for as long as the in-sync set stays small") {
  health h;
  health::time_point now{};
  h.answered({});
  h.replicas_lacking(now, 4, "too few");
  CHECK(h.problem(now + 5s) == "");  // one refusal can be followed by a successful retry
  h.replicas_lacking(now + 1s, 4, "too few");
  h.replicas_probed(now + 1s, 4, 3, 3);  // the metadata is late
  for (; now < health::time_point{} + 10min; now += 2s) {
    h.replicas_probed(now, 4, 1, 3);
    h.replicas_sufficient(5);
    h.publish_confirmed();
    REQUIRE(h.problem(now) == "too few");
  }
  CHECK(h.outage() == "");
  SUBCASE("a replica returns") { h.replicas_probed(now, 4, 2, 3); }
  SUBCASE("the operator lowers the minimum") { h.replicas_sufficient(4); }
  SUBCASE("no replica is missing") { h.replicas_probed(now, 4, 1, 1); }
  CHECK(h.problem(now) == "");
}

TEST_CASE("a stall names its partition, and an open transaction if the consumer has reached it") {
  stall_tracker stalls;
  const auto reported = [&stalls](std::int64_t committed, std::int64_t stable_end) {
    const auto lag = static_cast<std::uint64_t>(100 - committed);
    for (const auto time : {0s, 60s}) {
      stalls.on_measured(2, {committed, lag, 100, stable_end}, stall_tracker::time_point{time});
      stalls.on_measured(1, {time.count(), 5, 100, 100}, stall_tracker::time_point{time});
    }
    coppice::detail::queue_progress progress{0};
    progress.on_broker_stall(stalls.longest(false).count(), stalls.cause(false));
    return progress.why_stalled(0);
  };
  check_contains(reported(85, 85),
                 "30 s: partition 2 waits for another producer's open transaction, "
                 "which begins at offset 85");
  check_contains(reported(70, 85), "partition 2 has records that no consumer has finished");
  check_contains(reported(90, 100), "partition 2 has records that no consumer has finished");
}
