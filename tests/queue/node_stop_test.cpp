// SPDX-License-Identifier: BSD-3-Clause
// A real node and its queue: what a stop does to a running job, and what the log says.
#include "scratch.hpp"

#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <atomic>
#include <semaphore>

using namespace std::chrono_literals;
using namespace coppice;

namespace {

struct long_job {
  static constexpr std::string_view name = "stop.job";
  int id = 0;
  std::chrono::milliseconds takes{0};  ///< zero: it fails
  static constexpr auto key = &long_job::id;
  using reply = done;
};
struct job_counts {
  std::counting_semaphore<> started{0};
  std::atomic<int> finished{0};
  std::atomic<bool> sibling_stopped{false};
};

class job_runner : public actor<long_job> {
 public:
  explicit job_runner(job_counts* counts) : counts_(counts) {}
  task<result<done>> on(const long_job& job) {
    counts_->started.release();
    if (job.takes == 0ms) co_return fail("it is broken");
    auto working = pause(job.takes);
    co_await working;
    ++counts_->finished;
    co_return done{};
  }

 private:
  job_counts* counts_;
};
class sibling : public actor<> {
 public:
  explicit sibling(job_counts* counts) : counts_(counts) {}
  void stopping(const exit_reason& why) { counts_->sibling_stopped = why.clean(); }

 private:
  job_counts* counts_;
};

struct job_node {
  explicit job_node(const tools::scratch& folder) {
    node_options options;
    options.name = "stop";
    options.data = folder.path / "stop.db";
    options.log.file = folder.path / "log";
    running.emplace(options, [this](children& top) {
      top.add<sibling>("sibling", &counts);
      office = top.add<queue_office>("office");
      jobs = top.queue({.id = "jobs", .retry = {1s, 1s, 1}},
                       top.add<job_runner>({.id = "runner", .shutdown = runner_grace}, &counts));
    });
  }
  void start() { REQUIRE(running->start()); }
  void put(long_job job) { REQUIRE(running->outside().ask(jobs, job, 30s)); }
  void await_start() { REQUIRE(counts.started.try_acquire_for(30s)); }
  detail::queue_report ask(detail::queue_call::verb what) {
    return running->outside().ask(office, queue_question{"jobs", what, 0, 30s}, 60s).value();
  }

  job_counts counts;
  std::chrono::milliseconds runner_grace = 1ms;
  std::optional<node> running;
  ref<long_job> jobs;
  ref<queue_question> office;
};

}  // namespace

TEST_CASE("a running job gets the node's stop deadline, and a waiting one is not started") {
  const tools::scratch folder;
  {
    job_node first{folder};
    first.start();
    first.put({1, 6s});  // longer than a partition waits when its supervisor stops it
    first.await_start();
    first.put({2, 1h});
    CHECK(first.running->stop(60s));
    CHECK(first.counts.finished == 1);
  }
  job_node second{folder};
  second.runner_grace = 1h;
  second.start();
  second.await_start();
  const auto left = second.ask(detail::queue_call::verb::look);
  CHECK(left.waiting + left.in_hand == 1);
  CHECK(left.dead == 0);
  // A job that outlasts the deadline leaves the rest of the tree its time to stop.
  CHECK(second.running->stop(18s));
  CHECK(second.counts.sibling_stopped);
}

TEST_CASE("the log names a dead letter by the number that commands take, also when it is deleted") {
  const tools::scratch folder;
  std::uint64_t number = 0;
  {
    job_node n{folder};
    n.start();
    int id = 0;
    while (detail::route_hash(std::to_string(id)) % detail::queue_lanes < 10) ++id;
    n.put({id, 0ms});
    n.put({id, 1ms});
    n.await_start();
    n.await_start();
    number = n.ask(detail::queue_call::verb::letters).letters.at(0).number;
    CHECK(n.ask(detail::queue_call::verb::drop).changed == 1);
  }
  const std::string log = folder.text("log"),
                    fields = " queue=jobs number=" + std::to_string(number) + ' ';
  CHECK(log.find("it is a dead letter" + fields) != std::string::npos);
  CHECK(log.find("a dead letter is deleted" + fields) != std::string::npos);
}
