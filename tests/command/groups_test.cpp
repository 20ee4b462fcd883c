// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/groups.hpp>

#include <doctest/doctest.h>

#include <string>

using namespace coppice::command;

namespace {

std::string answer_of_beta(const std::string& last) {
  return R"({"node":"beta","draining":true,"left":false,"noticed_ms":[500,700],"groups":[)"
         R"({"path":"/shop/stock","copies":2,"running":1,"in_hand":3,"elsewhere":0,"waiting":4,)"
         R"("places":[{"node":"alpha","copies":2,"state":"up","bypassed":true},)"
         R"({"node":"gamma","copies":2,"state":"draining"}],"sent_again":17)" +
         last + "}]}";
}

}  // namespace

TEST_CASE("groups are shown with where they run, who else has them, and how failovers went") {
  const auto beta = read_groups(
      answer_of_beta(R"(,"last_failover":{"asks":17,"slowest_us":12345,"ago_ms":61000})"));
  REQUIRE(beta);
  node_groups gamma;
  gamma.name = "gamma";
  gamma.trouble = "nobody listens";
  CHECK(groups_table({*beta, gamma}) ==
        "GROUP        NODE  REPLICAS  IN FLIGHT  ELSEWHERE  WAITING  ALSO ON\n"
        "/shop/stock  beta  1 of 2    3          0          4        alpha (bypassed), gamma "
        "(draining)\n"
        "A node whose process ends is noticed at once, a silent one after 0.5 s to 0.7 s.\n"
        "beta: is being drained\n"
        "beta: 1 min 1 s ago 17 asks of /shop/stock came back from a lost node; the last was "
        "answered after 12 ms\n"
        "gamma: nobody listens\n");
}

TEST_CASE("a group with ranks is shown with the rank of each host") {
  std::vector<node_groups> nodes;
  for (const char* last : {R"(,"on_probation":true)", R"(,"rank":1,"start_failed":true)",
                           R"(,"rank":4294967295)", "", R"(,"hosted":false)"}) {
    nodes.push_back(read_groups(answer_of_beta(last)).value());
    nodes.back().report.groups.front().places.clear();
  }
  nodes.back().report.groups.push_back({.path = "/unranked"});
  CHECK(groups_table(nodes).starts_with(
      "GROUP        NODE  REPLICAS  IN FLIGHT  ELSEWHERE  WAITING  ALSO ON  RANK\n"
      "/shop/stock  beta  1 of 2    3          0          4        -        0 (on probation)\n"
      "/shop/stock  beta  1 of 2    3          0          4        -        1 (start failed)\n"
      "/shop/stock  beta  1 of 2    3          0          4        -        4294967295\n"
      "/shop/stock  beta  1 of 2    3          0          4        -        0\n"
      "/shop/stock  beta  1 of 2    3          0          4        -        -\n"
      "/unranked    beta  0         0          0          0        -        -\n"));
}

TEST_CASE("the actors that are too busy to move are counted, and some are named") {
  const std::string answer =
      answer_of_beta(R"(,"staying":7,"staying_examples":["'a' owes a reply","'b' is idle"])");
  CHECK(groups_table({read_groups(answer).value()})
            .ends_with("beta: 7 actors of /shop/stock stay until they are idle; 'a' owes a reply; "
                       "'b' is idle\n"));
}

TEST_CASE("each node's copy of a registry is shown below the groups") {
  std::string answer = answer_of_beta("");
  answer.insert(answer.rfind('}'),
                R"(,"registries":[{"path":"/shop/people","entries":1200,"own_entries":7}])");
  node_groups beta = read_groups(answer).value();
  const std::string table =
      "\nREGISTRY      NODE  ENTRIES  REGISTERED HERE\n"
      "/shop/people  beta  1200     7\n";
  CHECK(groups_table({beta}).ends_with(table));
  beta.report.groups.clear();
  CHECK(groups_table({beta}).ends_with("no groups\n" + table));
}

TEST_CASE("a cluster without groups says so, and an answer of something else is told") {
  CHECK(groups_table({}) == "no groups\n");
  CHECK(read_groups(answer_of_beta("")));
  const auto wrong = read_groups(R"({"node":"beta"})");
  REQUIRE_FALSE(wrong);
  CHECK(sentence(wrong.error()).starts_with("the response is not from a Coppice node"));
}
