// SPDX-License-Identifier: BSD-3-Clause
// Floods of very short messages, during which the scheduler uses other rules.
#include <coppice/actors/caf/scheduler_private.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/actors/system.hpp>

#include <doctest/doctest.h>

#include <algorithm>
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

/// Makes messages count as short in a slow build too.
coppice::detail::scheduler& with_easy_floods(coppice::system& system) {
  auto& workers =
      dynamic_cast<coppice::detail::scheduler&>(*coppice::detail::core_of(system).scheduler);
  workers.short_message(std::chrono::microseconds{200});
  return workers;
}

struct flood {
  static constexpr int tokens = 16, endless = 2'000'000'000;

  flood() {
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
  coppice::detail::scheduler& workers = with_easy_floods(system);
  coppice::outside from_outside{system};
  std::vector<coppice::ref<token, neighbours, ping>> passers;
};

struct ball {};
struct serve {
  coppice::ref<ball> client;
};

/// Passes a request on, or returns the ball if it is the last stage.
class stage_of_server : public coppice::actor<serve> {
 public:
  explicit stage_of_server(coppice::ref<serve> next) : next_(std::move(next)) {}
  void on(const serve& s) {
    if (next_) send(next_, s);
    else send(s.client, ball{});
  }

 private:
  coppice::ref<serve> next_;
};

/// Written by the one worker until `finished` counts.
struct shares {
  std::vector<int> rounds;  ///< of each client, from when all have started
  std::size_t started = 0;
  int rounds_left = 100'000;
  tally finished;
};

class eager_client : public coppice::actor<ball> {
 public:
  eager_client(coppice::ref<serve> server, std::shared_ptr<shares> all, std::size_t index)
      : server_(std::move(server)), all_(std::move(all)), index_(index) {}
  void on(const ball&) {
    if (!std::exchange(has_started_, true)) ++all_->started;
    if (all_->rounds_left == 0) return;
    send(server_, serve{self()});
    if (all_->started < all_->rounds.size()) return;
    ++all_->rounds[index_];
    if (--all_->rounds_left == 0) all_->finished.add();
  }

 private:
  coppice::ref<serve> server_;
  std::shared_ptr<shares> all_;
  std::size_t index_;
  bool has_started_ = false;
};

}  // namespace

TEST_CASE("in a flood, the clients of a server get similar shares of it") {
  for (const int stages : {1, 2, 3})
    for (const std::size_t clients : {2u, 3u, 5u}) {
      CAPTURE(stages);
      CAPTURE(clients);
      coppice::system system{{.workers = 1, .spare_workers = 0}};
      (void)with_easy_floods(system);
      coppice::ref<serve> server;
      for (int i = 0; i < stages; ++i)
        server = system.spawn<stage_of_server>({.id = "stage" + std::to_string(i)}, server);
      const auto all = std::make_shared<shares>();
      all->rounds.resize(clients);
      for (std::size_t i = 0; i < clients; ++i)
        coppice::outside{system}.send(
            system.spawn<eager_client>({.id = "client" + std::to_string(i)}, server, all, i),
            ball{});
      REQUIRE(all->finished.wait_for(1));
      CHECK(2 * std::ranges::min(all->rounds) >= std::ranges::max(all->rounds));
    }
}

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
