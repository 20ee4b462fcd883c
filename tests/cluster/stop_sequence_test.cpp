// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/stop_sequence_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <utility>
#include <vector>

using namespace std::chrono_literals;
using coppice::detail::stop_sequence;

namespace {

using stop_step = stop_sequence::step;
using step_limits = std::vector<std::pair<stop_step, std::chrono::milliseconds>>;

/// The steps of a stop in which each one either completes at once, or uses up its limit and fails.
step_limits steps_of(std::chrono::milliseconds deadline, bool is_quick) {
  stop_sequence::time_point now{1h};
  stop_sequence stop{now, deadline};
  step_limits all{{stop.current(), stop.limit()}};
  while (stop.current() != stop_step::stop_threads) {
    if (!is_quick) now += stop.limit();
    stop.advance(is_quick, now);
    all.emplace_back(stop.current(), stop.limit());
  }
  return all;
}

}  // namespace

TEST_CASE("a node without running jobs drains for half of its stop deadline, and kills nothing") {
  CHECK(steps_of(25s, true) == step_limits{{stop_step::finish_jobs, 20'834ms},
                                           {stop_step::drain, 12'500ms},
                                           {stop_step::stop_tree, 22'050ms},
                                           {stop_step::stop_clients, 24'500ms},
                                           {stop_step::leave_cluster, 2s},
                                           {stop_step::stop_threads, 25s}});
  CHECK(steps_of(10min, true).at(1).second == 5min);
}

TEST_CASE("a stop whose steps all time out kills the tree, and ends at its deadline") {
  CHECK(steps_of(60s, false) == step_limits{{stop_step::finish_jobs, 50s},
                                            {stop_step::drain, 5s},
                                            {stop_step::stop_tree, 4'050ms},
                                            {stop_step::kill_tree, 450ms},
                                            {stop_step::stop_clients, 1ms},
                                            {stop_step::leave_cluster, 249ms},
                                            {stop_step::stop_threads, 250ms}});
}

TEST_CASE("a stop without time skips no step, and no limit is negative") {
  for (const auto deadline : {-5ms, 0ms, 1ms, 400ms}) {
    CAPTURE(deadline.count());
    const step_limits all = steps_of(deadline, false);
    CHECK(all.size() == 7);
    for (const auto& [step, limit] : all) CHECK(limit >= 0ms);
    CHECK(all.back().second > 0ms);
  }
}

TEST_CASE("an unlimited stop deadline does not overflow") {
  const step_limits all = steps_of(std::chrono::milliseconds::max(), true);
  CHECK(all.at(1).second == coppice::detail::longest_wait / 2);
  CHECK(all.back().second == coppice::detail::longest_wait);
}
