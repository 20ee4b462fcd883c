// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/admin/groups.hpp>
#include <coppice/runtime/command/deploy/host_plan_private.hpp>
#include <coppice/runtime/http/admin/group_hosting_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tools.hpp"

using namespace coppice;
using namespace coppice::command;
using tools::contains;

namespace {

/// Restarts a and b, which have the role `data`, and then door. All run the same program.
struct planned_restart {
  using program = std::vector<detail::declared_group>;

  planned_restart() {
    plan.nodes = {{"a", {"data"}}, {"b", {"data"}}, {"door", {"door"}}};
    restart({"a", "b", "door"});
    run({stock, job});
  }
  /// The nodes run this program with their current roles, and would run it again.
  void run(const program& groups) {
    for (planned_host& node : plan.nodes) {
      http::group_report& report = node.running.emplace();
      for (const detail::declared_group& group : groups) {
        const auto is_host = [&group](const planned_host& x) {
          return group.role.empty() || std::ranges::count(x.roles, group.role) > 0;
        };
        http::group_row row{.path = group.path,
                            .is_singleton = group.is_singleton,
                            .is_hosted = is_host(node),
                            .role = group.role,
                            .is_added_later = group.is_added_later};
        for (const planned_host& other : plan.nodes)
          if (&other != &node && is_host(other)) row.places.push_back({other.name, 1, "up"});
        report.groups.push_back(row);
      }
    }
    install(groups);
  }
  void install(const program& groups) {
    for (planned_host& node : plan.nodes) node.next = groups;
  }
  void restart(const std::vector<std::string>& names) {
    plan.tasks.clear();
    for (const std::string& name : names) plan.tasks.push_back({node_action::restart, name});
  }
  void hide_programs() {
    for (planned_host& node : plan.nodes) node.next.reset();
  }
  std::string findings() {
    for (planned_host& node : plan.nodes)
      if (std::ranges::count(plan.tasks, node.name, &rolling_task::node) == 0) node.next.reset();
    const host_findings found = check_hosts(plan);
    std::string text;
    for (const std::string& each : found.refusals) text += "refused: " + each + '\n';
    for (const std::string& each : found.warnings) text += "warning: " + each + '\n';
    return text;
  }
  planned_host& a() { return plan.nodes[0]; }
  planned_host& b() { return plan.nodes[1]; }
  planned_host& door() { return plan.nodes[2]; }

  const detail::declared_group stock{"/shop/stock", "data"}, job{"/shop/job", "", true};
  const detail::declared_group renamed_job{"/shop/task", "", true};
  host_plan plan;
};

}  // namespace

TEST_CASE_FIXTURE(planned_restart, "a restart that leaves each group a host has no finding") {
  SUBCASE("nothing changes") {}
  SUBCASE("one of two hosts loses the role") { a().roles = {}; }
  SUBCASE("a group's only host restarts") { run({{"/shop/web", "door"}}); }
  SUBCASE("a role is renamed in the file and the build") {
    a().roles = b().roles = {"store"};
    install({{stock.path, "store"}, job});
  }
  SUBCASE("a singleton is added") { install({stock, job, renamed_job}); }
  SUBCASE("the programs are on other machines") { hide_programs(); }
  CHECK(findings() == "");
}

TEST_CASE_FIXTURE(planned_restart, "an edit must not take a role from a group's last host") {
  a().roles = b().roles = {"Data"};
  SUBCASE("with a described program") {}
  SUBCASE("with programs on other machines") { hide_programs(); }
  SUBCASE("of a group that is added after the start") {
    a().roles = b().roles = {"data"};
    run({{stock.path, "data", false, true}});
    install({});
    a().roles = b().roles = {"Data"};
  }
  CHECK(
      findings().starts_with("refused: the group /shop/stock (role 'data') would lose its last "
                             "host, which is now a or b"));
}

TEST_CASE_FIXTURE(planned_restart, "a build must not give a group a role that no node has") {
  install({{stock.path, "Data"}, job});
  SUBCASE("on one machine") {}
  SUBCASE("with the hosts on other machines") { a().next = b().next = std::nullopt; }
  SUBCASE("or only a stopped node") {
    plan.nodes.push_back({.name = "spare", .roles = {"Data"}, .is_stopped = true});
  }
  CHECK(findings().starts_with("refused: the group /shop/stock (role 'Data') would lose its last"));
}

TEST_CASE_FIXTURE(planned_restart, "a drained node is no remaining host") {
  a().roles = {};
  restart({"a"});
  CHECK(findings() == "");
  if (auto& report = b().running) report->draining = true;
  CHECK(contains(findings(), "would lose its last host, which is now a:"));
}

TEST_CASE_FIXTURE(planned_restart, "a group's new host must start before its last old one stops") {
  a().roles = b().roles = {};
  door().roles = {"data"};
  CHECK(findings().starts_with(
      "refused: the group /shop/stock (role 'data') would have no host between the restart of b "
      "and the start of door"));
  SUBCASE("in another order") { restart({"a", "door", "b"}); }
  SUBCASE("unless the order is unknown") { plan.knows_order = false; }
  CHECK(findings() == "");
}

TEST_CASE_FIXTURE(planned_restart, "a new group needs a host, unless its nodes are scaled in") {
  install({stock, job, {"/shop/mail", "mailer"}});
  CHECK(findings().starts_with("refused: the group /shop/mail (role 'mailer') would have no host"));
  plan.nodes.push_back({.name = "spare", .roles = {"mailer"}, .is_stopped = true});
  CHECK(findings().starts_with("warning: the group /shop/mail (role 'mailer') has no host until"));
  plan.nodes.back().is_stopped = false;
  plan.tasks.push_back({node_action::start, "spare"});
  CHECK(findings() == "");
}

TEST_CASE_FIXTURE(planned_restart, "a group that has no host already does not block a restart") {
  run({{stock.path, "Data"}});
  CHECK(findings().starts_with("warning: the group /shop/stock (role 'Data') would have no host"));
  install({stock});
  CHECK(findings() == "");
}

TEST_CASE_FIXTURE(planned_restart, "a renamed singleton is refused") {
  install({stock, renamed_job});
  SUBCASE("on all nodes") {}
  SUBCASE("on one node") { restart({"b"}); }
  CHECK(findings().starts_with(
      "refused: the new build no longer has the singleton /shop/job, and adds /shop/task"));
}

TEST_CASE_FIXTURE(planned_restart, "a dropped singleton that cannot run twice is only named") {
  SUBCASE("it is removed") { install({stock}); }
  SUBCASE("both paths have the same single host") {
    run({{job.path, "door", true}});
    install({{renamed_job.path, "door", true}});
  }
  CHECK(findings() == "warning: the new build no longer has the singleton /shop/job\n");
}

TEST_CASE_FIXTURE(planned_restart, "a group may be dropped, unless a node that stays calls it") {
  install({job});
  const std::string named = "warning: the new build no longer has the group /shop/stock";
  CHECK(findings().starts_with(named));
  door().next.reset();  // on another machine
  CHECK(findings().starts_with(named));
  restart({"a", "b"});
  CHECK(findings().starts_with("refused: the group /shop/stock (role 'data') would lose its last"));
}

TEST_CASE("a node hosts a keyed group without active actors if it says so") {
  node_groups node{.name = "a", .report = {.groups = {{.path = "/shop/stock"}}}};
  node.report.groups[0].is_hosted = false;
  CHECK(paths_hosted_by(node.report).empty());
  node.report.groups[0].is_hosted = true;
  node.report.groups[0].role = "data";
  CHECK(only_here(node.report, paths_hosted_by(node.report)) == "/shop/stock (role 'data')");
}
