// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "topology/environment.hpp"

#include <sstream>

namespace cleanup {

using namespace coppice;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

struct plan : topology::environment {
  std::size_t keys = 0;
  milliseconds request_interval{0};
  /// While both builds run, the writes pause for long enough to let the index be filled.
  bool has_quiet_period = false;
};

/// Jobs run several times a second, and read so few rows at once that the keys change on both
/// sides of their cursors.
inline plan plan_of(std::uint64_t seed) {
  topology::random_source random{seed};
  plan p;
  p.seed = seed;
  p.nodes = random.pick<std::size_t>({1, 2, 3, 3});
  p.keys = random.pick<std::size_t>({6, 20, 70});
  p.request_interval = random.pick({15ms, 30ms});
  p.has_quiet_period = random.one_in(3);
  p.burst_duration = 200ms;
  p.is_one_clock_ahead = p.nodes == 3 && random.one_in(2);
  if (p.is_one_clock_ahead) p.clock_skew = 72h;
  for (auto faults = random.below(4); faults > 0; --faults)
    p.faults.push_back(topology::choose_fault(p, random, p.is_one_clock_ahead));
  for (int steps = p.is_one_clock_ahead ? 4 : 0; steps > 0; --steps)
    p.faults.push_back({topology::fault_kind::clock_step, p.nodes - 1, 1s});
  topology::vary(p.limits, random, 2);
  if (random.one_in(2)) p.batching.emplace();
  p.limits.background_rows = random.pick({1u, 3u, 10u, 1'000u});
  if (p.limits.background_rows > 70) p.keys = 70;  // a fill checks long pages in another way
  p.limits.background_interval_ms = random.pick({100, 400});
  topology::choose_shards(p, random);
  return p;
}

inline std::string describe(const plan& p) {
  std::ostringstream out;
  out << p.keys << " keys, a request every " << p.request_interval.count() << " ms, pages of "
      << p.limits.background_rows << " rows, passes every " << p.limits.background_interval_ms
      << " ms" << (p.has_quiet_period ? ", a quiet period" : "");
  topology::describe_environment(out, p);
  return out.str();
}

}  // namespace cleanup
