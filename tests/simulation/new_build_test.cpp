// SPDX-License-Identifier: BSD-3-Clause
// A cluster retries its waiting messages when a deployment has ended.
#include "topology/service.hpp"

#include <coppice/runtime/queue/queue.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <doctest/doctest.h>

#include <array>

using namespace topology;

namespace {

struct stuck_job {
  static constexpr std::string_view name = "new_build.job";
  int number = 0;
  static constexpr auto key = &stuck_job::number;
  using reply = done;
};

using runs_by_build = std::map<std::uint64_t, int>;

class failing_worker : public actor<stuck_job> {
 public:
  explicit failing_worker(int* runs) : runs_(*runs) {}
  result<done> on(const stuck_job&) {
    ++runs_;
    return fail("on purpose");
  }

 private:
  int& runs_;
};

/// Three nodes of build 1, on which 20 messages have failed once.
struct stuck_cluster {
  explicit stuck_cluster(std::string role = {}) : worker_role(std::move(role)) {
    REQUIRE(nodes.start_all());
    nodes.run.advance(2s);
    for (int number = 0; number < 20; ++number) REQUIRE(nodes.ask(0, jobs[0], stuck_job{number}));
    nodes.run.advance(2s);
    REQUIRE(runs[1] == 20);
  }

  void build(testing::simulated_node& n, children& top) {
    const std::uint64_t own = builds.at(n.index());
    detail::context_of(detail::core_of(n.system())).builds.set_own(own, true);
    const auto workers =
        top.replicas<failing_worker>({.id = "workers", .role = worker_role}, &runs[own]);
    jobs[n.index()] = top.queue<stuck_job>({.id = "jobs", .retry = {1h, 1h, 2}}, workers);
  }
  void restart(std::size_t node, std::uint64_t with_build) {
    nodes.run.shut_down(node);
    nodes.run.advance(4s);
    builds.at(node) = with_build;
    REQUIRE(nodes.start_all());
    nodes.run.advance(3s);
  }

  const std::string worker_role;
  std::array<std::uint64_t, 3> builds{1, 1, 1};
  runs_by_build runs;
  std::map<std::size_t, ref<stuck_job>> jobs;
  const environment planned{.nodes = 3};
  service nodes{planned,
                {[this](testing::simulated_node& n, children& top) { build(n, top); },
                 [this](std::size_t machine) { jobs.erase(machine); },
                 {}},
                false};
};

}  // namespace

TEST_CASE("after a rolling restart, the new build handles each waiting message once") {
  // With the role, the only consumer is down when the old build has gone.
  for (const std::string role : {"", role_of_one}) {
    INFO("role: ", role);
    stuck_cluster cluster{role};
    for (std::size_t node = 0; node < 3; ++node) cluster.restart(node, 2);
    cluster.nodes.run.advance(2s);
    CHECK(cluster.runs[2] == 20);
    cluster.nodes.run.advance(1min);
    CHECK(cluster.runs == runs_by_build{{1, 20}, {2, 20}});
    CHECK(cluster.nodes.ask_queue(0, "jobs", detail::queue_call::verb::look).aside == 20);
  }
}

TEST_CASE("neither a restart nor a build that is rolled back retries waiting messages") {
  stuck_cluster cluster;
  cluster.restart(1, 1);
  cluster.restart(0, 2);
  cluster.restart(0, 1);
  cluster.nodes.run.advance(1min);
  CHECK(cluster.runs == runs_by_build{{1, 20}, {2, 0}});
}

TEST_CASE("a new build that stays beside another one retries waiting messages after 30 s") {
  stuck_cluster cluster{role_of_one};
  cluster.restart(2, 2);
  cluster.nodes.run.advance(32s);
  CHECK(cluster.runs == runs_by_build{{1, 20}, {2, 20}});
}
