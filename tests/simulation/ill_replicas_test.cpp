// SPDX-License-Identifier: BSD-3-Clause
// Replicas whose node is up, but which are slow or fail at once.
#include "placed_groups.hpp"

using namespace placed_groups;

namespace {

struct conduct {
  millis takes{50};
  bool fails = false;
  int handled = 0;
};
struct query {
  static constexpr std::string_view name = "test.query";
  using reply = done;
};
class responder : public actor<query> {
 public:
  explicit responder(conduct* of_node) : node_(*of_node) {}
  task<result<done>> on(const query&) {
    ++node_.handled;
    if (node_.fails) co_return fail("the disk is broken");
    auto working = pause(node_.takes);
    co_await working;
    co_return done{};
  }

 private:
  conduct& node_;
};

/// Nodes 1 to 3 have four replicas each.
struct three_hosts {
  three_hosts() { c.start(); }

  /// Returns the share of the requests that have failed.
  double call(std::size_t from, int count, millis interval = 10ms, millis deadline = 1s) {
    for (conduct& each : nodes) each.handled = 0;
    std::vector<testing::executor::question<query>> asked;
    for (int i = 0; i < count; ++i) {
      c.run.run_on(from, [&](testing::simulated_node& n) {
        asked.push_back(n.run().begin_ask(groups[from], query{}, deadline));
      });
      c.run.advance(interval);
    }
    c.run.advance(deadline + 100ms);
    int failed = 0;
    for (auto& each : asked) failed += each.answered() && each.take() ? 0 : 1;
    return static_cast<double>(failed) / count;
  }

  std::array<conduct, 4> nodes{};
  std::array<ref<query>, 4> groups{};
  cluster_of_groups c{{.has_only_plain_keys = true,
                       .add =
                           [this](testing::simulated_node& n, children& top) {
                             groups.at(n.index()) = top.replicas<responder>(
                                 {.id = "responders", .role = "host", .replicas = 4},
                                 &nodes.at(n.index()));
                           },
                       .adjust =
                           [this](testing::simulation_options& o) {
                             o.on_end = [this, end = o.on_end](testing::simulated_node& n) {
                               groups.at(n.index()) = {};
                               end(n);
                             };
                           }}};
};

}  // namespace

TEST_CASE("callers leave slow replicas, and return when those have recovered") {
  three_hosts all;
  std::size_t caller = 0;
  SUBCASE("on their own node") { caller = 1; }
  SUBCASE("on another node") {}
  all.nodes[1].takes = 3s;
  CHECK(all.call(caller, 2'000) < 0.05);
  all.nodes[1].takes = 20ms;
  all.c.run.advance(20s);
  CHECK(all.call(caller, 300) == 0);
  CHECK(all.nodes[1].handled >= (caller == 1 ? 300 : 75));
}

TEST_CASE("a node whose replicas fail at once gets less than an equal share, until they recover") {
  three_hosts all;
  millis interval = 10ms;
  SUBCASE("at a high rate") {}
  SUBCASE("with slow peers at a low rate") {
    interval = 200ms;
    all.nodes[2].takes = all.nodes[3].takes = 500ms;
  }
  all.nodes[1].fails = true;
  CHECK(all.call(0, 300, interval, 5s) < 0.15);
  all.nodes[1].fails = false;
  CHECK(all.call(0, 300, interval, 5s) == 0);
  CHECK(all.nodes[1].handled > 60);
}

TEST_CASE("requests stay on their node if the replicas are slow everywhere") {
  three_hosts all;
  for (conduct& each : all.nodes) each.takes = 600ms;
  CHECK(all.call(1, 100, 200ms, 10s) == 0);
  CHECK(all.nodes[1].handled >= 85);
}
