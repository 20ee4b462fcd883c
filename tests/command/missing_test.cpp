// SPDX-License-Identifier: BSD-3-Clause
// What `coppice status` and `coppice tree --follow` tell of missing children and bypassed peers.
#include <coppice/runtime/command/status.hpp>
#include <coppice/runtime/command/trees.hpp>

#include <doctest/doctest.h>

#include <string>

using namespace coppice::command;

TEST_CASE("a node's missing children stand below its line") {
  const auto members = [](const std::string& more) {
    return R"({"node":"alpha","protocol":2,)"
           R"("ready":true,"reasons":[],"incarnation":"9f31","up_ms":5,"actors":1,)"
           R"("restarts":2,"dead_letters":3,"members":[])" +
           more + '}';
  };
  const auto row = read_members(members(R"(,"missing":["/shop/a is parked: no paper"])"));
  REQUIRE(row);
  CHECK(status_table({*row}).ends_with("\n  /shop/a is parked: no paper\n"));
  CHECK_FALSE(read_members(members(R"(,"missing":1)")));
}

TEST_CASE("a change of a child that waits tells how often it has failed") {
  const auto change = [](const std::string& times) {
    return change_text(R"({"child":{"path":"/a","state":"restarting","incarnation":4,"restarts":3,)"
                       R"("next_attempt_ms":250,"failed_in_a_row":)" +
                       times + "}}");
  };
  CHECK(change("4") ==
        "/a restarting #4, 3 restarts, next attempt in 250 ms, failed 4 times in a row");
  CHECK(change("1").ends_with(", failed 1 time"));
}

TEST_CASE("a bypassed peer is marked beside its status") {
  const auto row = read_members(
      R"({"node":"alpha","protocol":2,)"
      R"("ready":true,"reasons":[],"incarnation":"9f31","up_ms":5,"actors":1,)"
      R"("restarts":0,"dead_letters":0,"members":[{"name":"beta","opinion":"up","bypassed":true},)"
      R"({"name":"gamma","opinion":"up"}]})");
  REQUIRE(row);
  CHECK(status_table({*row}).ends_with("beta up (bypassed), gamma up\n"));
}
