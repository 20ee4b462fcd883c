// SPDX-License-Identifier: BSD-3-Clause
// Two processes of a one-node service overlap, and both open the queue's partitions.
#include "queue_stage.hpp"

#include <vector>

using namespace groups_tools;
using namespace coppice;

namespace {

struct task_number {
  static constexpr std::string_view name = "overlap.task";
  int number = 0;
  using reply = done;
};

class collector : public actor<task_number> {
 public:
  collector(std::vector<int>* handled, bool works) : handled_(*handled), works_(works) {}
  result<done> on(const task_number& t) {
    if (!works_) return retry_later("this process is about to stop");
    handled_.push_back(t.number);
    return done{};
  }

 private:
  std::vector<int>& handled_;
  const bool works_;
};

struct overlapping : service {
  void start(std::vector<int>* handled, bool works) {
    detail::durable_registry::of(detail::core_of(run.system())).is_store_shared = true;
    plant([this, handled, works](children& top) {
      jobs = top.queue("jobs", top.add<collector>("collector", handled, works));
    });
  }

  ref<task_number> jobs;
};

}  // namespace

TEST_CASE("an idle process delivers the messages that an overlapping process has left") {
  std::vector<int> handled;
  overlapping remaining, leaving;
  remaining.start(&handled, true);
  leaving.store.all = remaining.store.all;
  leaving.start(&handled, false);
  REQUIRE(leaving.run.ask(leaving.jobs, task_number{7}));
  leaving.stop();
  remaining.store.all = leaving.store.all;
  remaining.run.advance(30s);
  CHECK(handled == std::vector{7});
}
