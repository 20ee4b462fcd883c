// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/queues.hpp>

#include <doctest/doctest.h>

#include <cstdlib>
#include <ctime>
#include <string>

using namespace coppice::command;

TEST_CASE("queues are shown with what waits, and what an operator has to know") {
  const auto table = queues_table(
      R"({"node":"a","queues":[{"queue":"hooks","waiting":1200,"aside":1,"in_hand":64,"dead":3,)"
      R"("oldest_ms":61000,"per_second":2.5,"paused":true,"missing_lanes":2,"partitions":32},{"queue":"mail",)"
      R"("waiting":0,"aside":0,"in_hand":0,"dead":0,"oldest_ms":0,"per_second":0,"paused":false,)"
      R"("missing_lanes":0}]})");
  REQUIRE(table);
  CHECK(*table ==
        "QUEUE  WAITING  AWAITING RETRY  IN FLIGHT  DEAD  OLDEST     EVENTS/S\n"
        "hooks  1200     1               64         3     1 min 1 s  2.5\n"
        "mail   0        0               0          0     -          0.0\n"
        "hooks IS PAUSED: run `coppice queue resume hooks` to resume it\n"
        "hooks: 2 of its 32 partitions did not answer and are not counted\n");
  CHECK(*queues_table(R"({"queues":[]})") == "no queues\n");
  CHECK_FALSE(queues_table("{}"));
}

TEST_CASE("missing partitions of an inbox are counted against its own number") {
  const auto table = queues_table(
      R"({"queues":[{"queue":"a.inbox","waiting":0,"aside":0,"in_hand":0,"dead":0,"oldest_ms":0,)"
      R"("per_second":0,"paused":false,"missing_lanes":3,"partitions":8}]})");
  CHECK(table.value().ends_with(": 3 of its 8 partitions did not answer and are not counted\n"));
}

TEST_CASE("a queue that no node serves is not shown as empty") {
  const auto table = queues_table(
      R"({"queues":[{"queue":"a","waiting":0,"aside":0,"in_hand":0,"dead":0,"oldest_ms":0,)"
      R"("per_second":0,"paused":false,"missing_lanes":32,"partitions":32,)"
      R"("missing_role":"reporter"}]})");
  CHECK(table.value() ==
        "QUEUE  WAITING  AWAITING RETRY  IN FLIGHT  DEAD  OLDEST  EVENTS/S\n"
        "a      ?        ?               ?          ?     ?       ?\n"
        "a: 32 of its 32 partitions did not answer and are not counted\n"
        "a: no running node has its role 'reporter'; start one\n");
}

TEST_CASE("the table has a last column for the lag if a queue is on Kafka") {
  const std::string idle = R"("waiting":0,"aside":0,"in_hand":0,"dead":0,"oldest_ms":0,)"
                           R"("per_second":0,"paused":false,"missing_lanes":0})";
  const auto table =
      queues_table(R"({"queues":[{"queue":"a",)" + idle + R"(,{"queue":"b","lag":70,)" + idle +
                   R"(,{"queue":"c","lag":null,)" + idle + "]}");
  CHECK(table.value() ==
        "QUEUE  WAITING  AWAITING RETRY  IN FLIGHT  DEAD  OLDEST  EVENTS/S  LAG\n"
        "a      0        0               0          0     -       0.0       -\n"
        "b      0        0               0          0     -       0.0       70\n"
        "c      0        0               0          0     -       0.0       unknown\n");
}

TEST_CASE("dead letters are listed by a line each, and one is told whole") {
  ::setenv("TZ", "UTC", 1);
  ::tzset();
  const std::string letters =
      R"({"queue":"hooks","letters":[{"number":17,"put_ms":1000,"died_ms":61000,"tries":3,)"
      R"("causes":[{"at_ms":2000,"times":2,"code":"failed","may_be_handled":false,"why":"no"},)"
      R"({"at_ms":3000,"times":1,"code":"timeout","may_be_handled":true,"why":"late\u001b[0m"}],)"
      R"("event":["7","a"]}]})";
  CHECK(*letters_text(letters, false) ==
        "NUMBER  ATTEMPTS  SINCE                MAYBE    LAST CAUSE\n"
        "17      3         1970-01-01 00:01:01  handled  late [0m\n");
  CHECK(*letters_text(letters, true) ==
        "put      1970-01-01 00:00:01\n"
        "given up 1970-01-01 00:01:01 after 3 tries\n"
        "1970-01-01 00:00:02  2x failed: no\n"
        "1970-01-01 00:00:03  1x timeout, may have been handled: late [0m\n"
        "event    [\"7\",\"a\"]\n");
  CHECK(*letters_text(R"({"letters":[]})", false) == "no dead letters\n");
  CHECK_FALSE(letters_text("[]", false));
}
