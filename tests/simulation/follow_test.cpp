// SPDX-License-Identifier: BSD-3-Clause
#include "three_trees.hpp"

#include <coppice/actors/outside.hpp>

#include <algorithm>
#include <string>
#include <vector>

using namespace simulated_trees;

namespace {

using reports = std::vector<std::string>;
reports all_are_up() { return {"alpha up", "beta up", "gamma up"}; }

struct stay_busy {
  std::chrono::seconds time{0};
};

class roster : public actor<member_changed, stay_busy> {
 public:
  roster(cluster* nodes, reports* seen) : seen_(*seen) { nodes->follow(self()); }

  void on(const member_changed& m) { seen_.push_back(m.node + ' ' + std::string{name(m.to)}); }
  task<> on(const stay_busy& order) {
    auto waiting = pause(order.time);
    co_await waiting;
  }

 private:
  reports& seen_;
};

struct roster_records {
  reports seen, seen_by_others;
};

/// The node alpha has a supervised roster, which writes to `seen`.
struct followed_cluster : roster_records, three_trees<roster::address> {
  explicit followed_cluster(const child_options& spec = {.id = "roster"})
      : three_trees{{}, false, [this, spec](children& top, roster::address& own, std::size_t node) {
                      if (node == 0) own = top.add<roster>(spec, &run[0].cluster(), &seen);
                    }} {
    start();
    run.advance(2s);
    seen.clear();
  }

  roster::address spawn(const std::string& id, reports& to) {
    roster::address made;
    run.run_on(0, [&](testing::simulated_node& n) {
      made = n.system().spawn<roster>({.id = id}, &n.cluster(), &to);
    });
    run.advance(1ms);
    return made;
  }
  void kill(const ref<>& who) {
    run.run_on(
        0, [&](testing::simulated_node& n) { outside{n.system()}.exit(who, exit_reason::kill()); });
    run.advance(1ms);
  }
  void follow_again() {
    run.run_on(0, [&](testing::simulated_node& n) { n.cluster().follow(at[0]); });
  }
  void lose(std::size_t node) {
    run.end(node, testing::crash::killed);
    run.advance(10s);
  }
};

}  // namespace

TEST_CASE("an actor that follows at each start gets the members each time, and each change once") {
  child_options spec{.id = "roster"};
  SUBCASE("with the default mailbox") {}
  SUBCASE("if it rejects messages during restarts") { spec.reject_while_restarting = true; }
  followed_cluster c{spec};
  for (int restarts = 0; restarts < 2; ++restarts) {
    c.kill(c.at[0]);
    c.run.advance(1s);
    CHECK(std::exchange(c.seen, {}) == all_are_up());
  }
  c.lose(2);
  CHECK(std::ranges::count(c.seen, "gamma unreachable") == 1);
}

TEST_CASE("followers that have ended do not count towards the limit") {
  followed_cluster c;
  for (int i = 0; i < 1'000; ++i) c.kill(c.spawn("brief-" + std::to_string(i), c.seen_by_others));
  c.spawn("late", c.seen);
  CHECK(c.seen == all_are_up());
}

TEST_CASE("at the limit a new follower is refused, and a known one still gets the members") {
  followed_cluster c;
  for (int i = 0; i < 1'000; ++i) c.spawn("other-" + std::to_string(i), c.seen_by_others);
  c.spawn("late", c.seen);
  CHECK(c.seen.empty());
  c.follow_again();
  c.run.advance(1s);
  CHECK(c.seen == all_are_up());
}

TEST_CASE("a follower with a full mailbox gets the members and the changes later, in order") {
  followed_cluster c{{.id = "roster", .capacity = 2}};
  c.send(0, c.at[0], stay_busy{30s});
  c.run.advance(1s);
  c.follow_again();
  c.lose(2);
  c.lose(1);
  REQUIRE(c.seen.empty());
  c.run.advance(20s);
  std::erase_if(c.seen, [](const std::string& report) { return report.ends_with("suspect"); });
  CHECK(c.seen ==
        reports{"alpha up", "beta up", "gamma up", "gamma unreachable", "beta unreachable"});
  CHECK(c.dead(0, dead_letter_reason::overflow) == 0);
}

TEST_CASE("a follower that is too far behind loses its oldest events, as dead letters") {
  followed_cluster c{{.id = "roster", .capacity = 200}};
  c.send(0, c.at[0], stay_busy{10s});
  c.run.advance(1s);
  for (int i = 0; i < 500; ++i) c.follow_again();
  CHECK(c.dead(0, dead_letter_reason::overflow) == 3 * 500 - 200 - 1'000);
  c.lose(2);
  c.run.advance(10s);
  REQUIRE(c.seen.size() == 200 + 1'000);
  CHECK(c.seen.back() == "gamma unreachable");
}
