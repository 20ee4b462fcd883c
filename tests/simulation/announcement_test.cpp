// SPDX-License-Identifier: BSD-3-Clause
// How a node's group registry passes its peers' announcements on to the local groups.
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/cluster/group_hosts_private.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/groups/detail/replicas.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <string>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct observed_updates {
  int count = 0;
  std::size_t peers = 0;  ///< in the last one
};

/// Takes 10 ms for each update.
class counting_group : public actor<detail::group_peers, detail::get_group_state> {
 public:
  explicit counting_group(observed_updates* seen) : seen_(*seen) {}
  task<done> on(const detail::group_peers& now) {
    auto working = pause(10ms);
    co_await working;
    seen_ = {seen_.count + 1, now.all.size()};
    co_return done{};
  }
  detail::group_state on(const detail::get_group_state&) const { return {}; }

 private:
  observed_updates& seen_;
};

/// One node of 24, with the groups /a and /b. The test speaks for its peers.
struct announced_node {
  static constexpr std::size_t peers = 23;

  announced_node() : run(options()) {
    run.start(0);
    run.run_on(0, [this](testing::simulated_node& node) {
      const detail::cell_ptr found =
          detail::spawned(detail::core_of(node.system()), "coppice.groups");
      registry = detail_ref::make<ref<hosting, detail::group_opened>>(found.get());
      node.run().send(
          registry, detail::group_opened{node.system().spawn<counting_group>({.id = "a"}, &a), 1});
      node.run().send(
          registry, detail::group_opened{node.system().spawn<counting_group>({.id = "b"}, &b), 1});
    });
    run.advance(500ms);
    a = b = {};
  }
  static testing::simulation_options options() {
    testing::simulation_options made{.nodes = {}};
    for (std::size_t n = 0; n <= peers; ++n) made.nodes.push_back("node-" + std::to_string(n));
    return made;
  }
  /// Every peer announces the same, before the registry runs.
  void announce(hosting what, int times = 1) {
    run.run_on(0, [&](testing::simulated_node& node) {
      for (std::size_t n = 1; n <= peers; ++n) {
        what.node = "node-" + std::to_string(n);
        for (int i = 0; i < times; ++i) asked.push_back(node.run().begin_ask(registry, what));
      }
    });
  }
  std::size_t replies() const {
    return static_cast<std::size_t>(
        std::ranges::count_if(asked, [](const auto& each) { return each.answered(); }));
  }

  observed_updates a, b;
  testing::simulation run;
  ref<hosting, detail::group_opened> registry;
  std::vector<testing::executor::question<hosting>> asked;
};

}  // namespace

TEST_CASE_FIXTURE(announced_node, "announcements that arrive together update each group once") {
  announce({.node = {}, .groups = {{"/a", 1}, {"/b", 1}}});
  run.advance(1s);
  for (const observed_updates& group : {a, b}) {
    CHECK(group.count == 1);
    CHECK(group.peers == peers);
  }
  CHECK(replies() == peers);
}

TEST_CASE_FIXTURE(announced_node, "an announcement updates only the groups that it changes") {
  announce({.node = {}, .groups = {{"/a", 1}, {"/b", 1}}});
  run.advance(1s);
  a = b = {};
  announce({.node = {}, .groups = {{"/a", 1}, {"/b", 2}}});
  run.advance(1s);
  CHECK(a.count == 0);
  CHECK(b.count == 1);
}

TEST_CASE_FIXTURE(announced_node, "a leaving peer gets no reply until the groups avoid it") {
  announce({.node = {}, .groups = {{"/a", 1}}});
  run.advance(1s);
  REQUIRE(a.peers == peers);
  asked.clear();
  announce({.node = {}, .groups = {{"/a", 1}}, .leaving = true}, 2);
  REQUIRE(run.advance_until([this] { return replies() > 0; }, 1s));
  CHECK(a.peers == 0);
  run.advance(1s);
  CHECK(replies() == 2 * peers);
}
