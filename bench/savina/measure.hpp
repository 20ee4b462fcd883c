// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "rows.hpp"
#include "tally.hpp"
#include "workloads.hpp"

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <string>
#include <vector>

/// The timing loop of the C++ row programs.
namespace savina {

inline constexpr std::chrono::seconds run_deadline{60};
inline constexpr double repeat_for_ms = 120;

struct run_hooks {
  std::function<void()> start;
  std::function<void()> stop;  ///< ends all actors of the run
  std::function<std::uint64_t()> lost = [] { return std::uint64_t{0}; };  ///< in all runs so far
};

[[noreturn]] inline void exit_with_error(const std::string& row, const std::string& why) {
  std::fprintf(stderr, "%s: %s\n", row.c_str(), why.c_str());
  std::_Exit(1);
}

/// Returns the milliseconds of one verified run. Otherwise it ends the process; see `measure`.
inline double run_once(const std::string& row, tally& results, const run_hooks& hooks) {
  const workload* const expected =
      coppice::bench::find_row(workloads, row.substr(0, row.find('_')));
  if (!expected) exit_with_error(row, "the row has no expected result");
  results.expect(expected->reports);
  const auto begin = tally::clock::now();
  hooks.start();
  for (std::uint64_t lost_before = 0;;) {
    const auto end = results.await_end(std::chrono::milliseconds{500});
    const std::uint64_t lost = hooks.lost();
    const bool is_late = tally::clock::now() - begin > run_deadline;
    // A run with losses may never end, so it is over when their number stops growing.
    if (lost > 0 && (end || is_late || lost == lost_before)) {
      coppice::bench::report(row + "_lost", static_cast<double>(lost), "messages");
      std::_Exit(0);
    }
    if (end && results.sum() != expected->sum)
      exit_with_error(row, "wrong result " + std::to_string(results.sum()) + ", expected " +
                               std::to_string(expected->sum));
    if (end) return std::chrono::duration<double, std::milli>(*end - begin).count();
    if (is_late) exit_with_error(row, "no result within the deadline");
    lost_before = lost;
  }
}

/// Prints `ROW TIME ms` or `ROW_lost COUNT messages`, and ends the process without stopping the
/// actors. A wrong or missing result gives exit status 1.
[[noreturn]] inline void measure(const std::string& row, tally& results, const run_hooks& hooks) {
  std::vector<double> times{run_once(row, results, hooks)};
  double total = times.back();
  while (total < repeat_for_ms) {
    hooks.stop();
    total += times.emplace_back(run_once(row, results, hooks));
  }
  if (times.size() > 1) times.erase(times.begin());
  coppice::bench::report(row, coppice::bench::percentile(times, 50), "ms");
  std::_Exit(0);
}

}  // namespace savina
