// SPDX-License-Identifier: BSD-3-Clause
// Which records the producer sends again, and under which epoch.
#include <algorithm>
#include <optional>

#include "appended_batches.hpp"
#include "client_tools.hpp"

using namespace kafka_tools;

namespace {

/// The number of producer ids and epochs under which the record was appended.
std::size_t count_epochs(const std::vector<appended_batch>& batches, const char* body) {
  std::set<std::pair<std::int64_t, std::int64_t>> found;
  for (const appended_batch& batch : batches)
    if (contains(batch.records, body)) found.emplace(batch.producer_id, batch.epoch);
  return found.size();
}

/// Broker 1 leads partition 0, and broker 2 leads partition 1.
struct two_leaders {
  const partitioned_broker::headers to_first{.key = "21"}, to_second{.key = "abc"};
  cluster kafka{2};
  client c;

  explicit two_leaders(std::vector<std::string> properties)
      : c(kafka, {.properties = std::move(properties)}) {
    kafka.command("leader " + kafka.topic + " 0 1");
    kafka.command("leader " + kafka.topic + " 1 2");
    c.publish("first", to_first);
    c.publish("first", to_second);
    REQUIRE(c.flush().empty());
  }

  /// Those of partition 0.
  std::vector<appended_batch> batches() const {
    return appended_batches(kafka.first_port(), kafka.topic);
  }
  std::size_t epochs_of(const char* body) const { return count_epochs(batches(), body); }
};

std::optional<errc> outcome_of(std::uint64_t number,
                               const std::vector<partitioned_broker::failure>& failed) {
  const auto found = std::find_if(failed.begin(), failed.end(),
                                  [number](const auto& each) { return each.number == number; });
  return found == failed.end() ? std::nullopt : std::optional{found->why.code()};
}

}  // namespace

TEST_CASE("an appended record is not sent under a second epoch, whatever raises the epoch") {
  if (lacks_mock()) return;
  two_leaders s{{"socket.timeout.ms=1000", "delivery.timeout.ms=6000"}};
  const auto append_without_response = [&s] {
    s.kafka.answer(1, RD_KAFKA_RESP_ERR_NO_ERROR, 60s, 100);
    s.c.publish("deposit", s.to_first);
    REQUIRE(eventually([&s] { return s.epochs_of("deposit") > 0; }));
  };
  SUBCASE("another record times out") {
    s.kafka.answer(2, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, 0s, 500);
    s.c.publish("other", s.to_second);
    std::this_thread::sleep_for(4s);  // librdkafka's timeouts use the real clock
    append_without_response();
  }
  SUBCASE("another partition refuses a batch") {
    append_without_response();
    s.kafka.answer(2, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, 0s, 1);
    s.c.publish("other", s.to_second);
  }
  SUBCASE("another partition has forgotten the producer") {
    append_without_response();
    s.kafka.answer(2, RD_KAFKA_RESP_ERR_UNKNOWN_PRODUCER_ID, 0s, 1);
    s.c.publish("other", s.to_second);
  }
  SUBCASE("a purge has left a gap in another partition's sequence numbers") {
    s.kafka.command("leader " + s.kafka.topic + " 1 -1");
    s.c.publish("dropped", s.to_second);
    REQUIRE(s.c.broker->open(0));
    REQUIRE(s.c.flush().size() == 1);
    s.kafka.command("leader " + s.kafka.topic + " 1 2");
    // A purge is asynchronous, and can also drop the next record.
    REQUIRE(
        eventually([&s] { return s.c.publish("settled", s.to_first) > 0 && s.c.flush().empty(); },
                   broker_polling));
    append_without_response();
    s.kafka.answer(2, RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER, 0s, 1);
    s.c.publish("other", s.to_second);
  }
  const auto failed = s.c.flush();
  CHECK(s.epochs_of("deposit") == 1);
  CHECK(std::any_of(failed.begin(), failed.end(),
                    [](const auto& each) { return each.why.code() == errc::timeout; }));
}

TEST_CASE("a new producer sends a record again only if no leader can have appended it") {
  if (lacks_mock()) return;
  two_leaders s{{"retry.backoff.ms=1000"}};
  std::optional<errc> expected;
  SUBCASE("too few replicas") { s.kafka.answer(1, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, 2s, 1); }
  SUBCASE("a replaced leader") {
    s.kafka.answer(1, RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION, 2s, 1);
    expected = errc::timeout;
  }
  s.kafka.answer(2, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, 1s, 1);
  const std::uint64_t deposit = s.c.publish("deposit", s.to_first);
  const std::uint64_t oversized = s.c.publish("oversized", s.to_second);
  const auto failed = s.c.flush();
  CHECK(outcome_of(oversized, failed) == errc::invalid);
  CHECK(outcome_of(deposit, failed) == expected);
  CHECK(s.epochs_of("deposit") == (expected ? 0 : 1));
  CHECK(contains(s.c.warnings, "the Kafka producer is replaced"));
  s.c.publish("later", s.to_first);
  CHECK(s.c.flush().empty());
}

TEST_CASE("a record that is refused alone costs an epoch, and no new producer") {
  if (lacks_mock()) return;
  two_leaders s{{}};
  REQUIRE(!s.c.broker->publish(0, std::string(2'000'000, 'x'), {}));  // librdkafka refuses it
  s.kafka.answer(1, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, 0s, 1);
  s.c.publish("oversized", s.to_first);
  REQUIRE(s.c.flush().size() == 1);
  s.c.publish("later", s.to_first);
  REQUIRE(s.c.flush().empty());
  const auto batches = s.batches();
  REQUIRE(batches.size() == 2);
  CHECK(batches[1].producer_id == batches[0].producer_id);
  CHECK(batches[1].epoch == batches[0].epoch + 1);
  CHECK(s.c.warnings == "");
}

TEST_CASE("the records of a refused batch are stored once and in order") {
  if (lacks_mock()) return;
  cluster kafka{1};
  // The first batch has 50 records, and the others wait behind it in librdkafka.
  client c{kafka, {.properties = {"linger.ms=300", "batch.num.messages=50"}}};
  c.fill(1);
  SUBCASE("too large") { kafka.fail(produce, RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, 1); }
  SUBCASE("invalid") { kafka.fail(produce, RD_KAFKA_RESP_ERR_INVALID_RECORD, 1); }
  for (int i = 1; i <= 120; ++i) c.publish(std::to_string(i), {.key = std::to_string(i % 3)});
  REQUIRE(c.flush().empty());
  CHECK(contains(c.warnings, "Kafka has refused a batch"));
  c.join(1);
  c.read(121);
  for (std::size_t i = 0; i < c.records.size(); ++i) CHECK(c.records[i].value == std::to_string(i));
}

TEST_CASE("a refused record is not confirmed because the leader has accepted the next one") {
  if (lacks_mock()) return;
  // The mock accepts a gap in the sequence numbers, as Kafka does from a producer that is new to
// it.
  two_leaders s{{"batch.num.messages=1"}};
  s.kafka.answer(1, RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, 1s, 1);
  const std::uint64_t refused = s.c.publish("refused", s.to_first);
  s.c.publish("accepted", s.to_first);
  const auto failed = s.c.flush();
  CHECK(s.epochs_of("refused") == 0);
  CHECK(outcome_of(refused, failed) == errc::timeout);
}

TEST_CASE("under random faults, each outcome is true and no record has two epochs") {
  if (lacks_mock()) return;
  two_leaders s{{"socket.timeout.ms=1000", "delivery.timeout.ms=5000", "max.in.flight=1"}};
  std::mt19937 random{70};
  // Without an error, the mock appends the batch, and responds after the client has given up.
  const std::vector<rd_kafka_resp_err_t> faults{RD_KAFKA_RESP_ERR_NO_ERROR,
                                                RD_KAFKA_RESP_ERR_NO_ERROR,
                                                RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE,
                                                RD_KAFKA_RESP_ERR_UNKNOWN_PRODUCER_ID,
                                                RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS,
                                                RD_KAFKA_RESP_ERR_NOT_LEADER_FOR_PARTITION};
  std::map<std::uint64_t, std::string> bodies;  // of partition 0
  std::vector<partitioned_broker::failure> failed;
  for (int round = 0; round < 8; ++round) {
    for (const int broker : {1, 2, 1, 2}) {
      const rd_kafka_resp_err_t code = faults[random() % faults.size()];
      s.kafka.answer(broker, code, code ? 0s : 3s, 1);
    }
    for (int i = 0; i < 20; ++i) {
      const std::string body = '<' + std::to_string(bodies.size()) + '>';
      bodies[s.c.publish(body, s.to_first)] = body;
      s.c.publish("other", s.to_second);
    }
    for (auto& each : s.c.flush()) failed.push_back(std::move(each));
  }
  const std::vector<appended_batch> batches = s.batches();
  std::string log;
  for (const appended_batch& batch : batches) log += batch.records;
  std::size_t last_confirmed = 0;
  for (const auto& entry : bodies) {
    const auto& [number, body] = entry;
    INFO("record " << entry.second);
    const std::size_t at = log.find(body);
    const std::optional<errc> outcome = outcome_of(number, failed);
    CHECK(count_epochs(batches, body.c_str()) <= 1);
    if (outcome != errc::timeout) CHECK((at != std::string::npos) == !outcome);
    if (!outcome) CHECK(std::exchange(last_confirmed, at) < at);
  }
  CHECK(last_confirmed > 0);
}
