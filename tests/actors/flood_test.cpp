// SPDX-License-Identifier: BSD-3-Clause
// Floods of very short messages, during which the scheduler lets some workers rest.
#include <coppice/actors/caf/scheduler_private.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/actors/system.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "eventually.hpp"
#include "scheduler_tools.hpp"

using namespace scheduler_tools;

namespace {

struct token {
  int hops_left = 0;
};
struct neighbours {
  std::vector<coppice::ref<token>> all;
};

class passer : public coppice::actor<token, neighbours, ping> {
 public:
  explicit passer(shared_tally arrived) : arrived_(std::move(arrived)) {}
  void on(const neighbours& n) { all_ = n.all; }
  void on(const token& t) {
    if (t.hops_left == 0) arrived_->add();
    else if (!all_.empty()) send(all_[next_++ % all_.size()], token{t.hops_left - 1});
  }
  pong on(const ping& p) { return {p.number + 1}; }

 private:
  shared_tally arrived_;
  std::vector<coppice::ref<token>> all_;
  std::size_t next_ = 0;
};

struct flood {
  static constexpr int tokens = 16, endless = 2'000'000'000;

  flood() {
    workers.short_message(std::chrono::microseconds{200});
    neighbours everyone;
    for (int i = 0; i < tokens; ++i) {
      passers.push_back(system.spawn<passer>({.id = "p" + std::to_string(i)}, arrived));
      everyone.all.emplace_back(passers.back());
    }
    for (const auto& each : passers) {
      from_outside.send(each, everyone);
      REQUIRE(from_outside.ask(each, ping{0}, hang));
    }
  }
  ~flood() {
    for (const auto& each : passers) system.stop(each);
  }

  void start(int hops) {
    for (const auto& each : passers) from_outside.send(each, token{hops});
  }

  shared_tally arrived = std::make_shared<tally>();
  coppice::system system{{.workers = 2, .spare_workers = 0}};
  coppice::detail::scheduler& workers =
      dynamic_cast<coppice::detail::scheduler&>(*coppice::detail::core_of(system).scheduler);
  coppice::outside from_outside{system};
  std::vector<coppice::ref<token, neighbours, ping>> passers;
};

}  // namespace

// Each round has a new system, because a scheduler tries fewer workers ever more rarely.

TEST_CASE("no message is left waiting when workers rest during a flood") {
  for (int round = 0; round < 6; ++round) {
    flood f;
    int arrived = 0;
    REQUIRE(tools::eventually([&] {
      f.start(500 * (1 + round));
      REQUIRE(f.arrived->wait_for(arrived += flood::tokens));
      return f.workers.rests() > 0;
    }));
  }
}

TEST_CASE("a worker that rests during a flood returns when the other one blocks") {
  for (int round = 0; round < 6; ++round) {
    flood f;
    const auto entered = std::make_shared<tally>(), open = std::make_shared<tally>();
    const auto blocks = f.system.spawn<holder>({.id = "blocks"});
    f.start(flood::endless);
    REQUIRE(tools::eventually([&] { return f.workers.rests() > 0; }));
    f.from_outside.send(blocks, hold{entered, open, 1});
    CHECK(entered->wait_for(1));
    for (const auto& each : f.passers) CHECK(f.from_outside.ask(each, ping{round}, hang));
    open->add();
  }
}
