// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/worker_limit_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <map>

using coppice::detail::worker_limit;

namespace {

/// For each number of workers, the messages that they handle together in a microsecond.
using worker_rates = std::map<std::uint32_t, double>;

struct limited_workers {
  std::uint32_t tick(const worker_rates& rates, bool has_long_job = false) {
    const std::uint32_t awake = most == worker_limit::none ? rates.rbegin()->first : most;
    most = limit.on_tick({.elapsed = std::chrono::milliseconds{1},
                          .messages = static_cast<std::uint64_t>(1'000 * rates.at(awake)),
                          .workers = awake,
                          .has_long_job = has_long_job});
    return awake;
  }

  /// For each number of workers, in how many ticks they were awake.
  std::map<std::uint32_t, int> run(const worker_rates& rates, int ticks) {
    std::map<std::uint32_t, int> counts;
    for (int i = 0; i < ticks; ++i) ++counts[tick(rates)];
    return counts;
  }

  worker_limit limit;
  std::uint32_t most = worker_limit::none;
};

}  // namespace

TEST_CASE("workers are never limited while messages take over a microsecond") {
  limited_workers workers;
  CHECK(workers.run({{1, 5.0}, {2, 1.9}}, 1'000)[2] == 1'000);
}

TEST_CASE("one worker takes a flood that is slower on two") {
  limited_workers workers;
  CHECK(workers.run({{1, 20.0}, {2, 5.0}}, 1'000)[1] >= 990);
}

TEST_CASE("all workers keep a flood that scales") {
  limited_workers workers;
  CHECK(workers.run({{1, 10.0}, {2, 19.0}, {4, 36.0}, {8, 60.0}}, 1'000)[8] >= 990);
}

TEST_CASE("the worker limit settles between one and all workers if that is fastest") {
  limited_workers workers;
  CHECK(workers.run({{1, 10.0}, {2, 19.0}, {4, 30.0}, {8, 16.0}}, 1'000)[4] >= 990);
}

TEST_CASE("the worker limit ends within one tick when a job is long or the flood slows down") {
  const worker_rates flood{{1, 20.0}, {2, 5.0}};
  limited_workers workers;
  (void)workers.run(flood, 100);
  REQUIRE(workers.most == 1);
  SUBCASE("a long job") { (void)workers.tick(flood, true); }
  SUBCASE("slower messages") { (void)workers.tick({{1, 14.0}, {2, 28.0}}); }
  SUBCASE("no messages") { (void)workers.tick({{1, 0.0}, {2, 0.0}}); }
  CHECK(workers.most == worker_limit::none);
}

TEST_CASE("the worker limit ends when a flood of the same rate begins to scale") {
  limited_workers workers;
  (void)workers.run({{1, 20.0}, {2, 5.0}}, 10'000);
  const worker_rates scaling{{1, 20.0}, {2, 38.0}};
  (void)workers.run(scaling, worker_limit::max_interval + 1);
  CHECK(workers.run(scaling, 1'000)[2] >= 990);
}

TEST_CASE("fewer workers are tried at once when the rate of all workers collapses") {
  limited_workers workers;
  (void)workers.run({{1, 20.0}, {2, 30.0}}, 1'000);
  CHECK(workers.run({{1, 20.0}, {2, 5.0}}, 100)[1] >= 95);
}

TEST_CASE("a worker limit that has lasted returns at once for the next flood") {
  const worker_rates flood{{1, 20.0}, {2, 5.0}};
  limited_workers workers;
  (void)workers.run(flood, 1'000);
  (void)workers.run({{1, 0.0}, {2, 0.0}}, 10);
  (void)workers.tick(flood);
  CHECK(workers.most == 1);
}
