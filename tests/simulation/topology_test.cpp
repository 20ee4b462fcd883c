// SPDX-License-Identifier: BSD-3-Clause
// Checks safety and liveness of chains that a seed generates from all parts of the runtime.
//
// To add a part, list it in topology/plan.hpp, choose it in generator.hpp, build it in stages.hpp
// and state its guarantees in safety.hpp. A new fault goes into plan.hpp, generator.hpp and
// faults.hpp.
#include "planted_fault.hpp"
#include "seeds.hpp"
#include "topology/faults.hpp"
#include "topology/generator.hpp"
#include "topology/liveness.hpp"
#include "topology/safety.hpp"

#include <doctest/doctest.h>

namespace topology {
namespace {

struct outcome {
  violations found;
  std::uint64_t digest = 0;

  bool has(violation_kind kind) const {
    return std::any_of(found.begin(), found.end(),
                       [kind](const violation& v) { return v.kind == kind; });
  }
};

outcome play(const plan& p, bool verbose = false) {
  deployment nodes{p, verbose};
  REQUIRE(nodes.start_all());
  nodes.run.advance(2'500ms);  // ownership settles, so that nothing moves in a run without faults
  fault_injector{nodes}.play();
  violations found = liveness_checker{nodes}.check();
  const violations unsafe = safety_checker{p, nodes.shared.seen}.check(found.empty());
  found.insert(found.end(), unsafe.begin(), unsafe.end());
  return {found, nodes.run.digest()};
}

std::string failure_report(const plan& p, const violations& found) {
  constexpr int shown_per_kind = 3;
  std::string text = '\n' + describe(p) + std::to_string(found.size()) + " violation(s):\n";
  std::map<violation_kind, int> counts;
  for (const violation& v : found)
    if (++counts[v.kind] <= shown_per_kind || seeds::replaying())
      text += std::string{"  "} + name_of(v.kind) + ": " + v.text + '\n';
  return text + "replay: ./dev replay " + std::to_string(p.seed) + " topology";
}

/// Whether some seed shows this kind of violation while the rule is off, and not while it is on.
bool finds(planted_fault::rule off, violation_kind expected) {
  return some_seed_fails_without(off, [&](std::uint64_t seed) {
    const plan p = generator::generate(seed);
    if (!play(p).has(expected)) return false;
    const planted_fault none{nullptr};
    return !play(p).has(expected);
  });
}

}  // namespace

TEST_CASE("every generated topology keeps its guarantees and recovers from faults") {
  const seeds all{12, 2'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    const plan p = generator::generate(seed);
    if (seeds::replaying()) std::puts(describe(p).c_str());
    const violations found = play(p, seeds::replaying()).found;
    CHECK_MESSAGE(found.empty(), failure_report(p, found));
  }
}

TEST_CASE("a topology's seed replays the same run" * doctest::skip(seeds::replaying())) {
  for (const std::uint64_t seed : {1u, 2u}) {
    const plan p = generator::generate(seed);
    const std::uint64_t first = play(p).digest;
    CHECK(play(p).digest == first);
  }
}

TEST_CASE("without one of the runtime's rules, a generated topology breaks a guarantee" *
          doctest::skip(seeds::replaying())) {
  using detail::fault_switches;
  CHECK(finds(&fault_switches::deduplicate_deliveries, violation_kind::duplicate));
  CHECK(finds(&fault_switches::track_delivery_ranges, violation_kind::lost));
  CHECK(finds(&fault_switches::release_orphaned_requests, violation_kind::unreachable));
  CHECK(finds(&fault_switches::waiting_is_no_attempt, violation_kind::needless_execution));
}

}  // namespace topology
