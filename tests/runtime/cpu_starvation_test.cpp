// SPDX-License-Identifier: BSD-3-Clause
// What a node logs about handlers whose threads get no core.
#include <coppice/actors/caf/stall_meter_private.hpp>
#include <coppice/actors/caf/starvation_episodes_private.hpp>
#include <coppice/runtime/node/node.hpp>

#include <doctest/doctest.h>

#include <sched.h>
#include <unistd.h>

#include <atomic>
#include <string>
#include <thread>

#include "eventually.hpp"
#include "scratch.hpp"

namespace cpu_starvation_test {

using namespace std::chrono_literals;

void pin_to(int core) {
  cpu_set_t cores{};
  CPU_SET(static_cast<unsigned>(core), &cores);
  CHECK(::sched_setaffinity(0, sizeof cores, &cores) == 0);
}

struct flags {
  std::atomic<bool> loops{true}, blocks{true};
};

struct toil {
  int core = -1;  ///< on which the handler gives way to every other thread; negative: none
};

/// Loops, and then blocks, each for as long as its flag is set.
class toiler : public coppice::actor<toil> {
 public:
  explicit toiler(flags* told) : told_(told) {}
  void on(const toil& t) {
    if (t.core >= 0) {
      const sched_param none{};
      pin_to(t.core);
      CHECK(::sched_setscheduler(0, SCHED_IDLE, &none) == 0);
    }
    while (told_->loops) {
    }
    told_->blocks.wait(true);
  }

 private:
  flags* told_;
};

struct toiling_node {
  toiling_node() { REQUIRE(shop.start()); }
  ~toiling_node() {
    told.loops = told.blocks = false;
    told.blocks.notify_all();
  }

  coppice::node_options options() const {
    coppice::node_options o;
    o.name = "shop";
    o.stall_limit = 200ms;
    o.log.file = scratch.path / "log";
    return o;
  }
  bool logs(const std::string& text) const {
    return tools::eventually_contains([this] { return scratch.text("log"); }, text);
  }

  const std::string stall = "toil stalls: its handler has been running for ";
  const tools::scratch scratch;
  flags told;
  coppice::ref<toil> at;
  coppice::node shop{options(),
                     [this](coppice::children& c) { at = c.add<toiler>("toiler", &told); }};
};

TEST_CASE_FIXTURE(toiling_node, "a handler that loops is reported as stalled" *
                                    doctest::test_suite("real_time")) {
  shop.outside().send(at, toil{});
  CHECK(logs(stall));
}

TEST_CASE_FIXTURE(toiling_node,
                  "a starved node says so once, and blames a handler only when that blocks" *
                      doctest::test_suite("real_time")) {
  if (!coppice::detail::usage_of_thread(::gettid())) {
    MESSAGE("skipped, because this kernel records no run delays");
    return;
  }
  const std::string starved = "the node is starved of CPU time";
  const int core = ::sched_getcpu();
  std::atomic<bool> is_busy{false};
  std::thread rival{[&] {
    pin_to(core);
    is_busy = true;
    while (told.loops) {
    }
  }};
  CHECK(tools::eventually([&] { return is_busy.load(); }));

  shop.outside().send(at, toil{core});
  CHECK(tools::eventually([this] {
    const auto running = shop.system().stalls();
    return !running.empty() && running.front().running >= 600ms;
  }));
  CHECK(logs(starved));
  CHECK(scratch.text("log").find(stall) == std::string::npos);

  told.loops = false;
  rival.join();
  CHECK(logs(stall));
  const std::string log = scratch.text("log");
  CHECK(log.find(starved) == log.rfind(starved));
}

TEST_CASE("an episode of starvation ends after a minute without a starved handler") {
  coppice::detail::starvation_episodes episodes;
  CHECK_FALSE(episodes.is_under_way(0));
  for (const int now : {0, 1, 60'000, 119'000}) episodes.on_starved_handler(now);
  CHECK(episodes.count() == 1);
  CHECK(episodes.is_under_way(178'999));
  CHECK_FALSE(episodes.is_under_way(179'000));
  episodes.on_starved_handler(179'000);
  CHECK(episodes.count() == 2);
}

}  // namespace cpu_starvation_test
