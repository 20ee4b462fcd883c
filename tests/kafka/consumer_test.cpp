// SPDX-License-Identifier: BSD-3-Clause
#include "client_tools.hpp"

using namespace kafka_tools;

namespace {

/// Each partition's records have consecutive offsets from 0.
void check_consecutive(const std::vector<partitioned_broker::record>& records) {
  std::map<std::int32_t, std::int64_t> next;
  for (const auto& r : records)
    if (r.offset != next[r.partition]++) FAIL("partition " << r.partition << " has " << r.offset);
}

coppice::queue_config with_assignor(const std::string& name) {
  return {.properties = {"partition.assignment.strategy=" + name}};
}

/// The mock keeps 5 MiB of a partition.
void overflow_partition(client& c) { c.fill(100, 1, 100'000); }

}  // namespace

TEST_CASE("a member continues at the committed offset, unless the generation has changed") {
  cluster kafka{1};
  {
    client first{kafka};
    first.fill(10);
    first.join(1);
    CHECK(first.owned[0] == 0);
    first.read(10);
    first.broker->commit({{0, 4}});
    first.broker->commit({{0, 6}});  // the shutdown sends it
  }
  for (const auto& [generation, offset] : {std::pair{0U, 6}, {1U, 0}}) {
    client next{kafka, {.generation = generation}};
    next.join(1);
    CHECK(next.owned[0] == offset);
    next.read(1);
    CHECK(next.records[0].offset == offset);
    CHECK(next.losses.empty());
  }
}

TEST_CASE("an operator's offset holds for one generation, even if no record arrives") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client{kafka}.fill(10);
  kafka.command("offset " + kafka.topic + " 0 10");
  for (const auto& [generation, offset] : {std::pair{1U, 10}, {2U, 0}}) {
    client next{kafka, {.generation = generation}};
    next.join(1);
    CHECK(next.owned[0] == offset);
  }
}

TEST_CASE("a seek goes back before the committed offset, even if a pause follows it") {
  cluster kafka{1};
  {
    client first{kafka};
    first.fill(20);
    first.join(1);
    first.broker->commit({{0, 15}});
  }
  client c{kafka};
  c.join(1);
  REQUIRE(c.owned[0] == 15);
  for (const bool pauses : {false, true}) {
    c.records.clear();
    c.broker->seek({0, 0});
    if (pauses) c.broker->pause(0, true);
    c.broker->pause(0, false);
    c.read(20);
    check_consecutive(c.records);
  }
  CHECK(c.losses.empty());
}

TEST_CASE("a seek to records that retention has deleted reports their loss") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka};
  overflow_partition(c);
  c.join(1);
  c.read(1);
  const std::int64_t oldest = c.records[0].offset;
  c.records.clear();
  c.broker->seek({0, 1});
  c.read(1);
  CHECK(c.records[0].offset == oldest);
  REQUIRE(c.losses.size() == 1);
  CHECK(c.losses[0].from == 1);
  CHECK(c.losses[0].to == oldest);
}

TEST_CASE("a client that does not consume knows the lag of all partitions") {
  cluster kafka{4};
  client observer{kafka}, member{kafka}, next_generation{kafka, {.generation = 1}};
  CHECK(!observer.broker->lag());
  observer.fill(100);
  CHECK(tools::eventually_equals([&] { return observer.broker->lag(); }, 100));
  member.join(4);
  member.broker->commit({{0, 3}, {2, 4}});
  CHECK(member.steps_until([&] { return observer.broker->lag() == 93; }));
  CHECK(next_generation.steps_until([&] { return next_generation.broker->lag() == 100; }));
}

TEST_CASE("a resumed partition continues after the last fetched record") {
  cluster kafka{4};
  client c{kafka};
  c.fill(2'000);
  c.broker->subscribe(true);
  std::mt19937 random{1};
  std::map<std::int32_t, bool> paused;
  std::size_t checked = 0;
  REQUIRE(c.steps_until(
      [&] {
        for (; checked < c.records.size(); ++checked) CHECK(!paused[c.records[checked].partition]);
        if (const auto partition = static_cast<std::int32_t>(random() % 40);
            c.owned.contains(partition))
          c.broker->pause(partition, paused[partition] = random() % 2 == 0);
        return c.records.size() >= 2'000;
      },
      17));
  check_consecutive(c.records);
}

TEST_CASE("a rebalance does not wait behind prefetched records, and waits for its revocation") {
  bool cooperative = false;
  SUBCASE("eager") {}
  SUBCASE("cooperative") { cooperative = true; }
  const auto config = with_assignor(cooperative ? "cooperative-sticky" : "range");
  cluster kafka{4};
  client first{kafka, config}, second{kafka, config};
  first.fill(40'000);
  first.join(4);
  first.holds_revocations = true;
  second.broker->subscribe(true);
  REQUIRE(first.steps_until(
      [&] {
        second.step();
        return !first.revoked.empty();
      },
      1));
  CHECK(first.revoked.size() == (cooperative ? 2 : 4));
  CHECK(!first.lost);
  const std::size_t before = first.records.size();
  CHECK(!tools::holds_within(
      [&] {
        first.step();
        second.step();
        return first.records.size() > before || !second.owned.empty();
      },
      {.limit = 1s}));
  check_consecutive(first.records);
  for (const std::int32_t partition : first.revoked) first.broker->pause(partition, true);
  first.holds_revocations = false;
  // The group can rebalance again, and nothing is committed, so each assignment starts at 0.
  first.drops_revoked_records = second.drops_revoked_records = true;
  first.finish_revocation();
  REQUIRE(first.steps_until([&] {
    second.step();
    return first.owned.size() == 2 && first.records.size() + second.records.size() >= 40'000;
  }));
  CHECK(second.owned.size() == 2);
  check_consecutive(first.records);
  check_consecutive(second.records);
}

TEST_CASE("leaving the group revokes everything, and commits before the handover") {
  std::string assignor = "range";
  SUBCASE("eager") {}
  SUBCASE("cooperative") { assignor = "cooperative-sticky"; }
  cluster kafka{1};
  client c{kafka, with_assignor(assignor)};
  c.fill(10);
  c.join(1);
  c.read(10);
  c.holds_revocations = true;
  c.broker->subscribe(false);
  REQUIRE(c.steps_until([&] { return !c.revoked.empty(); }));
  c.broker->pause(0, true);
  c.broker->commit({{0, 7}});
  c.finish_revocation();
  c.join(1);
  CHECK(c.owned[0] == 7);
  c.read(13);
}

TEST_CASE("failed commits and failed reads of the committed offsets are repeated") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka};
  c.fill(10);
  kafka.fail(offset_fetch, RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED, 1'000);
  c.broker->subscribe(true);
  CHECK(c.steps_until([&] { return contains(c.trouble, "cannot read the committed offsets"); }));
  CHECK(c.owned.empty());
  kafka.clear(offset_fetch);
  c.join(1);
  kafka.fail(offset_commit, RD_KAFKA_RESP_ERR_INVALID_COMMIT_OFFSET_SIZE, 2);
  c.broker->commit({{0, 8}});
  CHECK(c.steps_until([&] { return c.broker->lag() == 2; }));
  CHECK(contains(c.trouble, "cannot commit offsets"));
}

TEST_CASE("a member that the group has expelled reports its partitions as lost") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka};
  c.join(1);
  kafka.fail(offset_commit, RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID, 1);
  c.broker->commit({{0, 1}});
  CHECK(c.steps_until([&] { return c.lost; }));
  c.join(1);
  CHECK(c.owned[0] == 0);
}

TEST_CASE("a missing permission to consume is reported until it is granted") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka};
  api_key request = join_group;
  SUBCASE("for the group") {}
  SUBCASE("for the topic") { request = fetch; }
  kafka.fail(request,
             request == fetch ? RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED
                              : RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED,
             10'000);
  c.broker->subscribe(true);
  CHECK(c.reports(request == fetch ? "no permission for the Kafka topic"
                                   : "no permission for the Kafka consumer group"));
  CHECK(!c.broker->outage());
  kafka.clear(request);
  CHECK(c.reports(""));
}

TEST_CASE("a producer without a permission for the group is healthy, and knows no lag") {
  if (lacks_mock()) return;
  cluster kafka{1};
  kafka.fail(offset_fetch, RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED, 1'000);
  client c{kafka};
  c.fill(1);
  CHECK(!tools::holds_within([&] { return c.broker->lag().has_value(); }, {.limit = 3s}));
  CHECK(c.health() == std::vector<std::string>{""});
}

TEST_CASE("records that retention deletes are a loss, unless the group had no position") {
  if (lacks_mock()) return;
  cluster kafka{1};
  client c{kafka};
  overflow_partition(c);
  c.join(1);
  REQUIRE(c.steps_until([&] { return !c.records.empty() && c.records.back().offset == 99; }));
  CHECK(c.records[0].offset > 0);
  CHECK(c.log_starts == std::vector<partitioned_broker::position>{{0, c.records[0].offset}});
  CHECK(c.losses.empty());
  c.records.clear();
  SUBCASE("while the partition is paused") {
    c.broker->pause(0, true);
    overflow_partition(c);
    c.broker->pause(0, false);
  }
  SUBCASE("while the group has no member") {
    c.broker->commit({{0, 100}});
    c.broker->forget();
    c.owned.clear();
    overflow_partition(c);
    c.join(1);
  }
  c.read(1);
  REQUIRE(c.losses.size() == 1);
  CHECK(c.losses[0].from == 100);
  CHECK(c.losses[0].to == c.records[0].offset);
}

TEST_CASE("a committed offset beyond the log restarts at its beginning") {
  cluster kafka{1};
  client c{kafka};
  c.fill(5);
  c.join(1);
  c.broker->commit({{0, 1'000}});
  c.broker->forget();
  c.owned.clear();
  c.records.clear();
  c.join(1);
  CHECK(c.owned[0] == 1'000);
  c.read(5);
  check_consecutive(c.records);
  CHECK(c.losses.empty());
}

TEST_CASE("a member shuts down while no broker answers") {
  if (lacks_mock()) return;
  cluster kafka{2};
  client c{kafka};
  c.fill(10);
  c.join(2);
  std::string fault = "down";
  SUBCASE("because they are down") {}
  SUBCASE("because they are silent") { fault = "delay"; }
  for (const char* broker : {" 1", " 2", " 3"}) kafka.command(fault + broker + " 600000");
  c.publish("x");
  c.broker->commit({{0, 1}});
  CHECK(c.reports("no Kafka broker answers"));
  const auto begin = std::chrono::steady_clock::now();
  c.broker->forget();
  const auto took = std::chrono::steady_clock::now() - begin;
  WARN(took < 2'200ms);
  CHECK(!c.broker->outage());
}
