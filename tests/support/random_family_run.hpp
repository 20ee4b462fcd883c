// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "eventually.hpp"
#include "random_family.hpp"
#include "seeds.hpp"

#include <coppice/actors/testing/executor.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <vector>

/// Stirs random families below several kinds of parents. COPPICE_SEED replays a seed.
namespace random_family {

using namespace coppice;
using namespace std::chrono_literals;

/// The parents that the test stirs, each kind with its own census.
struct population : supervision_observer {
  explicit population(std::size_t kinds) : counted(kinds), parents(kinds) {}

  void set(std::size_t kind, ref<stir> to) {
    const std::lock_guard lock{mutex};
    parents.at(kind) = std::move(to);
  }
  ref<stir> any(std::uint64_t choice) {
    const std::lock_guard lock{mutex};
    return parents.at(choice % parents.size());
  }
  void on_stuck(const std::string&) noexcept override { is_stuck = true; }

  /// Sends a request, whose reply or refusal must arrive.
  void stir_once(actor_runtime& home, std::mt19937_64& random) {
    ++unanswered;
    const ref<stir> to = any(random());
    outside{home}.ask(to, stir{random(), std::to_string(random() % 3)}, 1h,
                      [this](const result<done>&) { --unanswered; });
  }
  bool has_all_leaves() const {
    return std::ranges::all_of(counted, [](const census& c) { return c.leaves > 0; });
  }
  void check() {
    CHECK_FALSE(is_stuck);
    CHECK(has_all_leaves());
    for (census& each : counted) {
      CHECK(each.faults() == std::string{});
      CHECK(each.sent.load() == each.handled + each.dead);
    }
  }

  std::vector<census> counted;
  std::atomic<int> unanswered{0};
  std::atomic<bool> is_stuck{false};
  std::mutex mutex;
  std::vector<ref<stir>> parents;
};

using parent_builder = std::function<void(children&, population&)>;

inline children::builder tree_of(population& all, const parent_builder& build) {
  return [&all, build](children& top) {
    top.intensity(1'000'000, 1s);
    build(top, all);
  };
}
inline child_options with_short_backoff() { return {.backoff = {1ms, 2ms, 10}}; }

inline void stir_in_virtual_time(std::size_t kinds, const parent_builder& build) {
  const seeds played{10, 300};
  for (std::uint64_t seed = played.first; seed < played.end; ++seed) {
    CAPTURE(seed);
    population all{kinds};
    testing::executor run{seed};
    supervised_tree tree{run.system(), "app", tree_of(all, build), &all};
    run.advance(50ms);
    std::mt19937_64 random{seed};
    for (int i = 0; i < 2'000; ++i) {
      all.stir_once(run.system(), random);
      for (std::uint64_t steps = random() % 8; steps > 0; --steps) run.step();
      if (random() % 8 == 0) run.advance(1ms);
    }
    if (seed % 2 == 0) {
      run.advance(3s);
      CHECK(all.unanswered.load() == 0);
    }
    CHECK_FALSE(tree.ended());
    tree.request_stop();
    run.advance(1min);
    CHECK(tree.ended());
    CHECK(all.unanswered.load() == 0);
    all.check();
  }
}

inline void stir_on_eight_workers(std::size_t kinds, const parent_builder& build) {
  const seeds played{3, 30};
  for (std::uint64_t seed = played.first; seed < played.end; ++seed) {
    CAPTURE(seed);
    population all{kinds};
    actor_runtime home{{.workers = 8}};
    supervised_tree tree{home, "app", tree_of(all, build), &all};
    REQUIRE(tree.wait_until_up(1min));
    const tree_feed feed = tree.follow();
    std::mt19937_64 random{seed};
    for (int i = 0; i < 5'000 || (i < 500'000 && !all.has_all_leaves()); ++i) {
      all.stir_once(home, random);
      if (i % 200 == 0) tree.snapshot(1min);
      if (const auto calls = supervisor_at(all.any(random())))
        outside{home}.send(*calls, which_children{});
      REQUIRE(tools::eventually([&] { return all.unanswered < 32; }));
    }
    CHECK(tools::eventually([&] { return all.unanswered == 0; }));
    CHECK(tree.stop(2min).value().clean());
    CHECK(home.stop(1min).empty());
    all.check();
  }
}

}  // namespace random_family
