// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/search_budget_private.hpp>

#include <doctest/doctest.h>

using coppice::detail::search_budget;

namespace {

/// Runs searches of which every `period`th would find a job late. Returns how many were long.
int long_searches(search_budget& budget, int searches, int period) {
  int count = 0;
  for (int i = 1; i <= searches; ++i) {
    const bool is_long = budget.rounds() == search_budget::long_rounds;
    count += is_long;
    if (is_long && i % period == 0) budget.on_success(search_budget::long_rounds / 2);
    else budget.on_failure();
  }
  return count;
}

}  // namespace

TEST_CASE("a worker whose searches succeed keeps searching long, despite a failure") {
  search_budget budget;
  CHECK(long_searches(budget, 100, 1) == 100);
  budget.on_failure();
  CHECK(budget.rounds() == search_budget::long_rounds);
}

TEST_CASE("a worker whose searches mostly fail only probes") {
  for (const int period : {2, 5, 10'000}) {
    search_budget budget;
    const int count = long_searches(budget, 1'000, period);
    CHECK(count > 20);
    CHECK(count < 100);
  }
}

TEST_CASE("a successful probe makes a worker search long again") {
  search_budget budget;
  long_searches(budget, 100, 10'000);
  CHECK(long_searches(budget, 100, 1) >= 100 - search_budget::probe_interval);
}
