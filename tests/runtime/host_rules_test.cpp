// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/host_rules_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

/// What the node `door` sees of a group that needs the role of alpha and beta.
struct door_view {
  door_view() {
    now.groups = {{{"/shop/stock", "data"}}};
    for (const char* name : {"door", "alpha", "beta"}) {
      member node;
      node.name = name;
      node.roles = {"data"};
      now.members.push_back(node);
    }
    door().self = true;
    door().opinion = opinion::up;
    door().roles = {"door"};
  }
  member& door() { return now.members[0]; }
  member& alpha() { return now.members[1]; }
  member& beta() { return now.members[2]; }
  detail::host_rules::group& stock() { return now.groups[0]; }

  /// The finding once the situation has lasted.
  std::string verdict() {
    rules.observe(now);
    now.uptime += detail::host_rules::settling_time;
    const std::vector<detail::missing_host> found = rules.observe(now);
    return found.empty() ? "" : (found[0].is_problem ? "problem: " : "warning: ") + found[0].text;
  }

  detail::host_rules rules;
  detail::host_rules::observation now;
  const std::string no_host = "the group /shop/stock has no host with its role 'data': ";
};

}  // namespace

TEST_CASE_FIXTURE(door_view, "a role that is not in the cluster file is a problem from the start") {
  stock().declared.role = "Data";
  CHECK(verdict().starts_with("problem: no node of the cluster file has the role 'Data'"));
}

TEST_CASE_FIXTURE(door_view, "a peer with an older cluster file still counts as a host") {
  stock().declared.role = "Data";
  stock().elsewhere = {{"alpha", 1, opinion::suspect, false, false}};
  CHECK(verdict().empty());
  CHECK_FALSE(detail::unknown_role_text(stock().declared, now.members).empty());
}

TEST_CASE_FIXTURE(door_view, "a node that starts before its peers only warns, for five minutes") {
  CHECK(verdict() == "warning: " + no_host + "alpha, beta are not reached yet");
  now.uptime = detail::host_rules::peer_start_time;
  CHECK(verdict() == "problem: " + no_host + "alpha, beta are not reached yet");
}

TEST_CASE_FIXTURE(door_view, "a group whose hosts are lost, drained or without it is a problem") {
  alpha().opinion = opinion::unreachable;
  CHECK(verdict() ==
        "problem: " + no_host + "alpha is stopped or unreachable; beta is not reached yet");
  alpha().opinion = beta().opinion = opinion::up;
  stock().elsewhere = {{"beta", 1, opinion::up, true}};
  CHECK(verdict() == "problem: " + no_host + "beta is drained; alpha is running without the group");
}

TEST_CASE_FIXTURE(door_view, "a drained node reports a group that no other node hosts") {
  stock().declared.role = "";
  alpha().opinion = beta().opinion = opinion::left;
  CHECK(verdict() ==
        "problem: the group /shop/stock has no host: door is drained; alpha, beta are stopped or "
        "unreachable");
}

TEST_CASE_FIXTURE(door_view, "optional hosts that are stopped are a warning, and lost ones not") {
  now.uptime = 1h;
  now.optional_nodes = {"alpha", "beta"};
  alpha().opinion = opinion::left;
  CHECK(verdict() == "warning: " + no_host + "alpha, beta are optional and stopped");
  alpha().opinion = opinion::unreachable;
  CHECK(verdict().starts_with("problem: "));
  alpha().absent = true;
  CHECK(verdict().starts_with("warning: "));
}

TEST_CASE_FIXTURE(door_view, "short gaps between hosts are not reported, and do not add up") {
  alpha().opinion = beta().opinion = opinion::left;
  for (int gap = 0; gap < 3; ++gap) {
    stock().elsewhere = {};
    for (int poll = 0; poll < 2; ++poll, now.uptime += 1s) CHECK(rules.observe(now).empty());
    stock().elsewhere = {{"alpha", 1, opinion::up}};
    CHECK(rules.observe(now).empty());
  }
}

TEST_CASE_FIXTURE(door_view, "an inbox, and a queue that is consumed elsewhere, need no host") {
  REQUIRE_FALSE(verdict().empty());
  SUBCASE("inbox") { stock().declared = {"/shop/stock.inbox/stock.inbox", "data", false, true}; }
  SUBCASE("queue") { stock().declared.role = detail::role_of_no_node; }
  CHECK(verdict().empty());
}

TEST_CASE("a group is declared for as long as its address exists") {
  detail::group_declarations declarations;
  const auto kept = std::make_shared<int>();
  declarations.add({"/shop/stock", "old"}, kept);
  declarations.add({"/shop/stock", "data"}, kept);
  for (int i = 0; i < 10; ++i)
    declarations.add({"/shop/tenants/" + std::to_string(i)}, std::make_shared<int>());
  const std::vector<detail::declared_group> all = declarations.all();
  REQUIRE(all.size() == 1);
  CHECK(all[0].role == "data");
}
