// SPDX-License-Identifier: BSD-3-Clause
// The structures that keep an operation from searching all roots, turns or deadlines.
#include <coppice/actors/detail/core.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <random>
#include <stop_token>
#include <string>
#include <vector>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct nap {
  std::chrono::milliseconds length;
};

/// Records when it is told to stop, which does not depend on the order in which actors run.
class noting_root : public actor<nap> {
 public:
  noting_root(std::vector<int>* told, int number)
      : on_stop_(stop_token(), [told, number] { told->push_back(number); }) {}
  void on(const nap&) {}

 private:
  std::stop_callback<std::function<void()>> on_stop_;
};

struct nap_counts {
  int begun = 0, ended = 0;
};

class napper : public actor<interleaved<nap>> {
 public:
  explicit napper(nap_counts* counts) : counts_(*counts) {}
  task<> on(const nap& n) {
    ++counts_.begun;
    auto napping = pause(n.length);
    co_await napping;
    ++counts_.ended;
  }

 private:
  nap_counts& counts_;
};

}  // namespace

TEST_CASE("the oldest root of an id is found, and roots are told to stop oldest first") {
  struct root {
    int number;
    std::string id;
    ref<nap> address;
  };
  for (const auto seed : tools::seeds) {
    CAPTURE(seed);
    std::vector<int> told;
    testing::executor run{seed};
    std::mt19937_64 random{seed};
    std::vector<root> model;
    for (int number = 0; number < 300; ++number) {
      std::string id = std::to_string(random() % 20);
      if (model.empty() || random() % 5 < 3) {
        model.push_back({number, id, run.system().spawn<noting_root>({.id = id}, &told, number)});
      } else {
        const auto leaving = model.begin() + static_cast<std::ptrdiff_t>(random() % model.size());
        id = leaving->id;
        run.system().stop(leaving->address);
        model.erase(leaving);
      }
      run.run_until_idle();
      const auto oldest = std::ranges::find(model, id, &root::id);
      REQUIRE(detail::spawned(run.system(), id).get() ==
              (oldest == model.end() ? nullptr : detail_ref::get(oldest->address)));
    }
    told.clear();
    run.system().stop(1s);
    CHECK(std::ranges::equal(told, model, {}, {}, &root::number));
  }
}

TEST_CASE("exactly 1,000 turns stay open, in whatever order they end") {
  constexpr int naps = 4'000;
  nap_counts counts;
  testing::executor run;
  std::mt19937 random{1};
  const auto sleeper = run.system().spawn<napper>({.id = "napper"}, &counts);
  for (int i = 0; i < naps; ++i) run.send(sleeper, nap{1ms * (1 + random() % 50)});
  while (run.now() < 300ms) {
    run.advance(1ms);
    REQUIRE(counts.begun == std::min(naps, counts.ended + 1'000));
  }
  CHECK(counts.ended == naps);
}
