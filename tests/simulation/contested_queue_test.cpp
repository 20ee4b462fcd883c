// SPDX-License-Identifier: BSD-3-Clause
// Two processes serve the same partitions, and each commit of one restarts those of the other.
#include "topology/service.hpp"

#include <coppice/runtime/queue/detail/outcome_memory.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <doctest/doctest.h>

using namespace topology;

namespace {

struct long_job {
  static constexpr std::string_view name = "contested.job";
  std::string owner;
  int number = 0;
  static constexpr auto key = &long_job::owner;
  using reply = done;
};

class slow_worker : public actor<long_job> {
 public:
  slow_worker(std::map<int, int>* runs, milliseconds takes) : runs_(*runs), takes_(takes) {}
  task<result<done>> on(const long_job& job) {
    auto working = pause(takes_);
    co_await working;
    ++runs_[job.number];
    if (job.number == 1) co_return fail("on purpose");
    co_return done{};
  }

 private:
  std::map<int, int>& runs_;
  const milliseconds takes_;
};

}  // namespace

TEST_CASE("a queue with a slow consumer drains while two processes serve its partitions") {
  for (const std::size_t nodes : {1u, 2u})
    for (const milliseconds takes : {3s, 12s}) {
      INFO(nodes, " node(s), ", takes.count(), " ms");
      const environment planned{.nodes = nodes, .faults = {{fault_kind::overlap}}};
      std::map<int, int> runs;
      std::map<std::size_t, ref<long_job>> jobs;
      const auto build = [&](testing::simulated_node& n, children& top) {
        jobs[n.index()] = top.queue<long_job>({.id = "jobs", .retry = {1s, 1s, 2}},
                                              top.add<slow_worker>("worker", &runs, takes));
      };
      service s{planned, {build, [&jobs](std::size_t machine) { jobs.erase(machine); }, {}}, false};
      REQUIRE(s.start_all());
      s.run.advance(300ms);
      s.run.start(1);
      s.run.cut(0, 1);
      s.run.cut(1, 0);
      s.run.advance(2s);
      for (int number = 0; number < 4; ++number)
        REQUIRE(s.ask(0, jobs[0], long_job{"ann", number}));
      s.run.advance(2min);

      CHECK(runs.size() == 4);
      // Each attempt may run in both processes, and once before the conflict is noticed.
      for (const auto& job : runs) CHECK(job.second <= (job.first == 1 ? 5 : 3));
      CHECK(s.ask_queue(0, "jobs", detail::queue_call::verb::look).dead == 1);
    }
}

TEST_CASE("a remembered failure answers only its own attempt, and `later` answers none") {
  detail::outcome_memory memory;
  const auto is_remembered = [&](std::uint32_t failures, errc code) {
    auto* const x = new detail::request_node<long_job>({});
    detail::put_mark(*x, {});
    if (memory.answer_or_watch(*x, {}, failures, 0)) return true;
    x->stage = detail::request_stage::begun;
    detail::answer_failed(x, code, {});
    return false;
  };
  CHECK_FALSE(is_remembered(0, errc::later));
  CHECK_FALSE(is_remembered(0, errc::failed));
  CHECK(is_remembered(0, errc::failed));
  CHECK_FALSE(is_remembered(1, errc::failed));
}
