// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/early_wake_private.hpp>

#include <doctest/doctest.h>

#include <chrono>

using namespace std::chrono_literals;
using coppice::detail::early_wake;

namespace {

/// Returns whether another worker was woken for the job.
bool run_job(early_wake& rule, std::chrono::microseconds takes) {
  const bool wakes = rule.should_wake();
  if (rule.should_time()) rule.on_timed(takes);
  return wakes;
}

}  // namespace

TEST_CASE("a worker soon wakes another one beside long jobs, also with short ones between them") {
  for (int period = 1; period <= 4; ++period) {
    early_wake rule;
    int missed = 0;
    for (int i = 0; i < 1'000; ++i)
      if (i % period != 0) run_job(rule, 1us);
      else if (!run_job(rule, 500us)) ++missed;
    CHECK(missed <= 20);
  }
}

TEST_CASE("short jobs soon wake no worker, and few of them are timed") {
  early_wake rule;
  rule.on_timed(1ms);
  unsigned wakes = 0, timed = 0;
  for (int i = 0; i < 800; ++i) wakes += run_job(rule, 50us) ? 1 : 0;
  for (int i = 0; i < 800; ++i) timed += rule.should_time() ? 1 : 0;
  CHECK(wakes == early_wake::max_short_jobs);
  CHECK(timed <= 105);
}
