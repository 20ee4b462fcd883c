// SPDX-License-Identifier: BSD-3-Clause
// Checks safety and liveness of chains that a seed generates from all parts of the runtime.
// They have slow and failing handlers, small limits and faults. Nothing acknowledged may be lost,
// repeated or reordered. After healing, each node must reach each key, and all backlogs must drain.
// Odd seeds also check that each handler runs in the trace of its own message.
//
// To add a part, list it in topology/plan.hpp, choose it in generator.hpp, build it in stages.hpp
// and state its guarantees in safety.hpp or outbox_safety.hpp. A new fault goes into
// environment.hpp and faults.hpp, and a new option into options.hpp.
#include "planted_fault.hpp"
#include "seeds.hpp"
#include "topology/activities.hpp"
#include "topology/faults.hpp"
#include "topology/generator.hpp"
#include "topology/liveness.hpp"
#include "topology/outbox_safety.hpp"
#include "topology/safety.hpp"
#include "topology/shard_losses.hpp"
#include "topology/transfers.hpp"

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
  deployment chain{p, verbose};
  check_placement(chain.nodes);
  REQUIRE(chain.nodes.start_all());
  chain.run.advance(2'500ms);  // ownership settles, so that nothing moves in a run without faults
  fault_injector{chain.nodes}.play();
  if (p.repeats_requests) chain.run.advance(deployment::longest_repeat_delay);
  if (p.handlers.segfaults) chain.outlast_segfaults();
  violations found = liveness_checker{chain}.check();
  history& seen = chain.shared.seen;
  for (const std::string& event : chain.nodes.deletions.acknowledged_letters)
    if (const std::size_t label = event.find('#'); label != std::string::npos) {
      const std::size_t length = event[label - 1] & 0x1f;  // of a short MessagePack string
      seen.late_letters.insert(message_in(event.substr(label, length)));
    }
  for (const violations& unsafe : {safety_checker{p, seen}.check(found.empty()),
                                   outbox_safety_checker{p, seen}.check(found.empty())})
    found.insert(found.end(), unsafe.begin(), unsafe.end());
  return {found, chain.run.digest()};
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
/// Only the plans that are `relevant` are played.
bool finds(planted_fault::rule off, violation_kind expected, std::uint64_t likely_seed,
           bool (*relevant)(const plan&)) {
  // The search covers 500 seeds. A rare fault may need a later range of them.
  const std::uint64_t offset = (likely_seed - 1) / 500 * 500;
  const auto fails = [&](std::uint64_t seed) {
    const plan p = generator::generate(offset + seed);
    if (!relevant(p) || !play(p).has(expected)) return false;
    const planted_fault none{nullptr};
    return !play(p).has(expected);
  };
  return some_seed_fails_without(off, fails, likely_seed - offset);
}

}  // namespace

TEST_CASE("every generated topology keeps its guarantees and recovers from faults" *
          seeds::suite()) {
  const seeds all{12, 2'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    const plan p = generator::generate(seed);
    if (seeds::replaying()) std::puts(describe(p).c_str());
    const violations found = play(p, seeds::replaying()).found;
    CHECK_MESSAGE(found.empty(), failure_report(p, found));
  }
}

TEST_CASE("in every generated environment, each activity has exactly one result" * seeds::suite()) {
  const seeds all{12, 2'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    const plan p = generator::generate(seed);
    const violations found = activities::scenario{p, seeds::replaying()}.play();
    CHECK_MESSAGE(found.empty(), failure_report(p, found));
  }
}

TEST_CASE("without deduplication, the caller of an activity commits a second result" *
          doctest::skip(seeds::replaying())) {
  const auto fails = [](std::uint64_t seed) {
    const plan p = generator::generate(seed);
    return p.has_abrupt_faults() && !activities::scenario{p, false}.play().empty();
  };
  CHECK(some_seed_fails_without(&detail::fault_switches::deduplicate_deliveries, fails, 9));
}

TEST_CASE("in every generated environment with shards, each transfer is applied once" *
          seeds::suite()) {
  const seeds all{12, 2'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    const plan p = generator::generate(seed);
    if (p.shards == 1) continue;
    const violations found = transfers::scenario{p, seeds::replaying()}.play();
    CHECK_MESSAGE(found.empty(), failure_report(p, found));
  }
}

// `scan_after_forgetting` needs replies that overtake each other; see adoption_notes_test.cpp.
TEST_CASE("without one of the rules of adoption, a transfer is lost or repeated" *
          doctest::skip(seeds::replaying())) {
  using detail::fault_switches;
  const auto fails = [](std::uint64_t seed) {
    const plan p = generator::generate(seed);
    return p.has(fault_kind::shard_outage) && !transfers::scenario{p, false}.play().empty();
  };
  CHECK(some_seed_fails_without(&fault_switches::skip_noted_rows, fails, 6));
  CHECK(some_seed_fails_without(&fault_switches::delete_after_commit, fails, 15));
  CHECK(some_seed_fails_without(&fault_switches::forget_after_delete, fails, 6));
}

TEST_CASE("what is acknowledged after a shard has lost commits is applied once" * seeds::suite()) {
  const seeds all{12, 2'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    const plan p = generator::generate(seed);
    if (p.shards == 1) continue;
    const violations found = shard_losses::scenario{p, seeds::replaying()}.lose_commits();
    CHECK_MESSAGE(found.empty(), failure_report(p, found));
  }
}

TEST_CASE("a node that alone has lost a shard delays only its own consumers on that shard" *
          seeds::suite()) {
  const seeds all{12, 2'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    const plan p = generator::generate(seed);
    if (p.shards == 1 || p.nodes == 1) continue;
    const violations found = shard_losses::scenario{p, seeds::replaying()}.cut_off_one_node();
    CHECK_MESSAGE(found.empty(), failure_report(p, found));
  }
}

TEST_CASE("CI's seeds catch reused numbers, and permits that wait for a peer's shard" *
          doctest::skip(seeds::replaying())) {
  const auto is_caught = [](planted_fault::rule off, violations (shard_losses::scenario::*run)()) {
    const planted_fault planted{off};
    for (std::uint64_t seed = 1; seed <= 150; ++seed) {
      const plan p = generator::generate(seed);
      if (p.shards == 1 || p.nodes == 1) continue;
      if (outcome{(shard_losses::scenario{p, false}.*run)()}.has(violation_kind::lost)) return true;
    }
    return false;
  };
  using detail::fault_switches;
  CHECK(is_caught(&fault_switches::number_from_clock, &shard_losses::scenario::lose_commits));
  CHECK(is_caught(&fault_switches::announce_stalled_shards,
                  &shard_losses::scenario::cut_off_one_node));
}

TEST_CASE("a topology's seed replays the same run" * doctest::skip(seeds::replaying())) {
  for (const std::uint64_t seed : {1u, 2u, 3u}) {
    const plan p = generator::generate(seed);
    const std::uint64_t first = play(p).digest;
    CHECK(play(p).digest == first);
  }
}

TEST_CASE("without one of the runtime's rules, a generated topology breaks a guarantee" *
          doctest::skip(seeds::replaying())) {
  using detail::fault_switches;
  using enum violation_kind;
  const auto no_outbox = [](const plan& p) { return !p.uses_outbox(); };
  CHECK(finds(&fault_switches::deduplicate_deliveries, duplicate, 20, no_outbox));
  CHECK(finds(&fault_switches::deduplicate_deliveries, duplicate, 22, [](const plan& p) {
    return p.stages[0].broker_partitions > 0 && p.stages[1].is_durable();
  }));
  CHECK(finds(&fault_switches::track_delivery_ranges, lost, 3, no_outbox));
  CHECK(finds(&fault_switches::release_orphaned_requests, unreachable, 452, [](const plan& p) {
    return !p.uses_outbox() && p.nodes > 1 && p.has_abrupt_faults();
  }));
}

// The two rules about clocks rarely matter in a generated plan, so outbox_test.cpp tests them.
TEST_CASE("without one of the outbox's rules, a generated topology breaks a guarantee" *
          doctest::skip(seeds::replaying())) {
  using detail::fault_switches;
  using enum violation_kind;
  const auto delivers = [](const plan& p) { return p.uses(hand_off::deliver); };
  const auto reminds = [](const plan& p) { return p.nodes > 1 && p.uses(hand_off::reminder); };
  const auto repeats = [](const plan& p) { return p.repeats_requests; };
  CHECK(finds(&fault_switches::scan_after_adoption, duplicate, 12, delivers));
  CHECK(finds(&fault_switches::poll_outbox, stranded_row, 6, reminds));
  CHECK(finds(&fault_switches::check_reminder_nonce, stale_reminder, 6, reminds));
  CHECK(finds(&fault_switches::see_uncommitted_keys, different_reply, 14, repeats));
  CHECK(finds(&fault_switches::see_uncommitted_keys, wrong_rows, 1,
              [](const plan& p) { return p.uses_rows(); }));
}

TEST_CASE("without a version check after a read, an actor sees the rows of another owner" *
          doctest::skip(seeds::replaying())) {
  CHECK(finds(&detail::fault_switches::confirm_row_reads, violation_kind::wrong_rows, 272,
              [](const plan& p) { return p.uses_rows(); }));
}

TEST_CASE("without the quarantine, a poison message keeps crashing processes" *
          doctest::skip(seeds::replaying())) {
  CHECK(finds(&detail::fault_switches::quarantine_suspects, violation_kind::needless_death, 52,
              [](const plan& p) { return p.handlers.segfaults && !p.has_abrupt_faults(); }));
}

TEST_CASE("without commit ids, two processes of a one-node service lose acknowledged work" *
          doctest::skip(seeds::replaying())) {
  CHECK(finds(&detail::fault_switches::identify_commits, violation_kind::lost, 55,
              [](const plan& p) { return p.nodes == 1 && p.has(fault_kind::overlap); }));
}

TEST_CASE("if a deferred event counts as a repeat, its idempotency key swallows it" *
          doctest::skip(seeds::replaying())) {
  constexpr auto rule = &detail::fault_switches::separate_deferred_events;
  CHECK(finds(rule, violation_kind::lost, 30, [](const plan& p) {
    return p.defers_requests == hand_off::reminder && !p.changes_deferred_events;
  }));
  CHECK(finds(rule, violation_kind::lost, 14, [](const plan& p) {
    return p.defers_requests == hand_off::own_group && !p.changes_deferred_events;
  }));
}

}  // namespace topology
