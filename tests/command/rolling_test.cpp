// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/rolling.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <random>
#include <string>
#include <vector>

using namespace coppice::command;
using namespace std::chrono_literals;

namespace {

/// A cluster as its nodes would tell of it.
struct cluster {
  explicit cluster(std::size_t size) : life(size, 1), away(size, false) {
    for (std::size_t i = 0; i < size; ++i) names.push_back("n" + std::to_string(i));
  }
  std::vector<node_row> look() const {
    std::vector<node_row> all;
    for (std::size_t i = 0; i < names.size(); ++i) {
      node_row r;
      r.name = names[i];
      if (away[i]) r.trouble = "nobody listens";
      r.ready = true;
      r.incarnation = std::to_string(life[i]);
      for (std::size_t j = 0; j < names.size(); ++j) {
        r.opinions.emplace_back(names[j], away[j] ? "unreachable" : "up");
        r.lives.push_back(std::to_string(life[j]));
      }
      all.push_back(std::move(r));
    }
    return all;
  }
  std::vector<std::string> names;
  std::vector<int> life;
  std::vector<bool> away;
};

std::vector<rolling_task> restarts(const std::vector<std::string>& names) {
  std::vector<rolling_task> tasks;
  for (const std::string& name : names) tasks.push_back({node_action::restart, name});
  return tasks;
}

using kind = rolling::step::kind;

}  // namespace

TEST_CASE("nodes are restarted one after another, and never is more than one away") {
  std::mt19937 random{1};
  for (int round = 0; round < 1'000; ++round) {
    cluster c{2 + random() % 5};
    rolling plan{restarts(c.names)};
    rolling::time_point now{};
    std::vector<std::string> asked;
    kind last = kind::wait;
    for (int steps = 0; steps < 10'000 && last != kind::done; ++steps, now += 100ms) {
      for (std::size_t i = 0; i < c.names.size(); ++i)
        if (c.away[i] && random() % 4 == 0) {
          c.away[i] = false;
          ++c.life[i];
        }
      const rolling::step next = plan.look(c.look(), now);
      last = next.what;
      REQUIRE(last != kind::failed);
      if (last != kind::restart) continue;
      REQUIRE(std::count(c.away.begin(), c.away.end(), true) == 0);
      asked.push_back(next.node);
      // It goes a moment later.
      c.away[static_cast<std::size_t>(next.node[1] - '0')] = true;
    }
    CHECK(asked == c.names);
  }
}

TEST_CASE("while a node is not well none is restarted, and after a while it says which") {
  cluster c{3};
  c.away[2] = true;
  rolling plan{restarts({"n0", "n1"})};
  rolling::time_point now{};
  const std::string why =
      "n2 does not answer: nobody listens; if it was stopped, run `coppice start n2`";
  CHECK(plan.look(c.look(), now).text == "waiting: " + why);
  CHECK(plan.look(c.look(), now + 9s).text == "");
  const auto failed = plan.look(c.look(), now + 10s);
  CHECK(failed.what == kind::failed);
  CHECK(failed.text == why + "\nWhen that is fixed, continue with `coppice restart n0 n1`");
}

TEST_CASE("one that does not come back is the last, and it is said how to go on") {
  cluster c{3};
  rolling plan{restarts(c.names)};
  rolling::time_point now{};
  CHECK(plan.look(c.look(), now).node == "n0");
  CHECK(plan.look(c.look(), now + 50s).what == kind::wait);  // still the old process
  c.away[0] = true;
  CHECK(plan.look(c.look(), now + 119s).what == kind::wait);
  const auto failed = plan.look(c.look(), now + 120s);
  CHECK(failed.what == kind::failed);
  CHECK(failed.text.starts_with("n0 has not come back within 2 min 0 s: n0 does not answer"));
  CHECK(failed.text.ends_with("is down; then continue with `coppice restart n1 n2`"));
}

TEST_CASE("asked to stop it waits for the node in hand") {
  cluster c{3};
  rolling plan{restarts(c.names)};
  rolling::time_point now{};
  CHECK(plan.look(c.look(), now).node == "n0");
  plan.stop_after_this();
  c.away[0] = true;
  CHECK(plan.look(c.look(), now + 1s).what == kind::wait);
  c.away[0] = false;
  c.life[0] = 2;
  CHECK(plan.look(c.look(), now + 2s).text == "n0: is back after 2.0 s");
  const auto done = plan.look(c.look(), now + 2s);
  CHECK(done.what == kind::done);
  CHECK(done.text == "interrupted: continue with `coppice restart n1 n2`");
}

TEST_CASE("a node that another one has not met since its restart is not back") {
  cluster c{2};
  auto rows = c.look();
  CHECK(what_is_missing(rows).empty());
  rows[0].lives[1] = "0";
  CHECK(what_is_missing(rows) == "n0 has not met n1 since its restart");
  rows[1].ready = false;
  rows[1].reasons = {"the tree is starting"};
  CHECK(what_is_missing(rows) == "n1 is not ready: the tree is starting");
}

TEST_CASE("a node that is not ready may be the one that is restarted") {
  cluster c{2};
  auto rows = c.look();
  rows[1].ready = false;
  CHECK(rolling{restarts({"n0", "n1"})}.look(rows, {}).what == kind::wait);
  CHECK(rolling{restarts({"n1"})}.look(rows, {}).node == "n1");
}

TEST_CASE("neither other unready nodes nor an earlier outage block the repair of a node") {
  auto rows = cluster{2}.look();
  rows[0].ready = rows[1].ready = false;
  rows[0].degraded = {"the broker is unreachable"};
  rolling plan{restarts({"n0", "n1"})};
  CHECK(plan.look(rows, {}).node == "n0");
  rows[0].incarnation = rows[0].lives[0] = rows[1].lives[0] = "2";
  CHECK(plan.look(rows, {}).text == "");
  rows[0].ready = true;
  CHECK(plan.look(rows, {}).text == "n0: is back after 0.0 s");
  CHECK(plan.look(rows, {}).node == "n1");
}

TEST_CASE("an added node is not expected to answer until it has been started") {
  cluster c{3};
  c.away[2] = true;
  rolling plan{{{node_action::restart, "n0"}, {node_action::start, "n2"}}};
  CHECK(plan.look(c.look(), {}).what == kind::restart);
  ++c.life[0];
  CHECK(plan.look(c.look(), {}).text == "n0: is back after 0.0 s");
  CHECK(plan.look(c.look(), {}).what == kind::start);
  CHECK(plan.look(c.look(), {}).text == "");
  c.away[2] = false;
  CHECK(plan.look(c.look(), {}).text == "n2: has joined after 0.0 s");
  CHECK(plan.look(c.look(), {}).what == kind::done);
}

TEST_CASE("a removed node has stopped when its process is gone and no peer reports it as up") {
  auto rows = cluster{3}.look();
  rows.pop_back();
  const process_states running{{"n2", {.kept = true, .running = true}}};
  rolling plan{{{node_action::stop, "n2"}, {node_action::restart, "n0"}}};
  CHECK(plan.look(rows, {}, running).what == kind::stop);
  CHECK(plan.look(rows, {}).text == "");
  for (node_row& row : rows) row.opinions[2].second = "left";
  CHECK(plan.look(rows, {}, running).text == "");
  CHECK(plan.look(rows, {}).text == "n2: has stopped after 0.0 s");
}

TEST_CASE("a restart fails early when `up` gives up on the node, or the node keeps crashing") {
  const auto rows = cluster{2}.look();
  const auto after = [&](const process_state& process) {
    rolling plan{restarts({"n0", "n1"})};
    plan.look(rows, {}, {{"n0", {.kept = true, .running = true, .starts = 1}}});
    return plan.look(rows, {}, {{"n0", process}});
  };
  CHECK(after({.starts = 2, .last_end = "exit code 2"})
            .text.starts_with("n0 failed to start: exit code 2"));
  CHECK(after({.kept = true, .starts = 2}).what == kind::wait);
  CHECK(after({.kept = true, .starts = 7}).what == kind::failed);
}

TEST_CASE("a node that comes back with an outdated member list ends the restart") {
  cluster c{3};
  rolling plan{restarts(c.names)};
  plan.look(c.look(), {});
  ++c.life[0];
  auto rows = c.look();
  rows[0].opinions.pop_back();
  CHECK(plan.look(rows, {}).text.starts_with("n0 has started with a different list of nodes"));
}

TEST_CASE("a node that comes back without its store ends the restart") {
  cluster c{2};
  rolling plan{restarts(c.names)};
  const rolling::time_point now{};
  plan.look(c.look(), now);
  ++c.life[0];
  auto rows = c.look();
  SUBCASE("never reached") {
    rows[0].ready = false;
    rows[0].reasons = {"the store is unreachable"};
  }
  SUBCASE("lost again") { rows[0].degraded = {"the store is unreachable"}; }
  CHECK(plan.look(rows, now + 1s).text == "");
  const auto failed = plan.look(rows, now + 120s);
  CHECK(failed.what == kind::failed);
  CHECK(failed.text.find("the store is unreachable") != std::string::npos);
}

TEST_CASE("a quarantine neither holds up a restart nor excuses an outage") {
  for (const std::size_t is_quarantine : {0U, 1U}) {
    auto rows = cluster{1}.look();
    rows[0].degraded = {"an outage"};
    rows[0].quarantined_groups = 1;
    rolling plan{restarts({"n0"})};
    plan.look(rows, {});
    rows[0].incarnation = rows[0].lives[0] = "2";
    rows[0].quarantined_groups = is_quarantine;
    CHECK(plan.look(rows, {}).is_back == (is_quarantine == 1));
  }
}

TEST_CASE("an outage that begins during the restart does not excuse the next node's") {
  cluster c{2};
  rolling plan{restarts(c.names)};
  plan.look(c.look(), {});
  ++c.life[0];
  CHECK(plan.look(c.look(), {}).text == "n0: is back after 0.0 s");
  auto rows = c.look();
  rows[0].degraded = {"the broker is unreachable"};
  CHECK(plan.look(rows, {}).node == "n1");
  ++c.life[1];
  rows = c.look();
  rows[1].degraded = {"the broker is unreachable"};
  CHECK(plan.look(rows, rolling::time_point{120s}).what == kind::failed);
}

TEST_CASE("a node that comes back with another store ends the restart, unless that repairs it") {
  const auto after = [](const std::string& state) {
    cluster c{1};
    rolling plan{restarts(c.names)};
    auto rows = c.look();
    rows[0].store_state = state;
    rows[0].store_identity = "a";
    plan.look(rows, {});
    ++c.life[0];
    rows = c.look();
    rows[0].store_identity = "b";
    return plan.look(rows, {}).text;
  };
  CHECK(after("available").starts_with("n0 has started with another store"));
  CHECK(after("mismatch") == "n0: is back after 0.0 s");
}

TEST_CASE(
    "a node that an autoscaler has removed meanwhile neither is restarted nor blocks others") {
  std::vector<node_row> rows = cluster{3}.look();
  rows[2] = {.name = "n2", .trouble = "is not running", .absent = true};
  rolling plan{restarts({"n2", "n0"})};
  CHECK(plan.look(rows, {}).text == "n2: is not running, and needs no restart");
  const rolling::step next = plan.look(rows, {});
  CHECK(next.what == kind::restart);
  CHECK(next.node == "n0");
}
