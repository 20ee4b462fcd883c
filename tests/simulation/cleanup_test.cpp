// SPDX-License-Identifier: BSD-3-Clause
// Runs every job that deletes or rewrites stored data many times in each seed, while keys are
// created, erased and created again. `deletion_checker` judges each deletion, and `shelf_model`
// each rewrite and each answer of the index. docs/internals/background.md lists the jobs.
//
// A new job needs its rows in deletion_checker.cpp, its work in cleanup/, and a fault switch below.
#include "cleanup/warehouse.hpp"
#include "seeds.hpp"

#include <coppice/runtime/store/tombstone_sweeper_private.hpp>

#include <doctest/doctest.h>

namespace cleanup {
namespace {

using detail::fault_switches;

/// Whether some seed has a finding with this text while the rule is off. The first test shows that
/// the seeds have none while it is on.
bool finds(planted_fault::rule off, std::string_view text, std::uint64_t likely_seed,
           bool (*relevant)(const plan&) = nullptr) {
  const auto fails = [&](std::uint64_t seed) {
    const plan p = plan_of(seed);
    if (relevant && !relevant(p)) return false;
    return std::ranges::any_of(warehouse{p, false}.play().findings, [&](const std::string& x) {
      return x.find(text) != std::string::npos;
    });
  };
  return some_seed_fails_without(off, fails, likely_seed);
}

/// An engine that deletes every tombstone that it is allowed to, whatever its age.
struct trusting_engine final : store::database {
  const std::string& id() const noexcept override { return identity; }
  result<std::uint64_t> take_number() override { return next_version(); }
  result<std::uint64_t> next_version() override { return last_version + 1; }
  result<store::record> read(const store::look& l) override { return records.read(l); }
  result<std::vector<store::written>> write(std::span<const store::change> all) override {
    std::vector<store::written> outcomes;
    for (const store::change& c : all)
      last_version = std::max(last_version, outcomes.emplace_back(records.write(c)).version);
    return outcomes;
  }
  bool sweep(std::uint64_t below, std::uint32_t most) override {
    store::change deletion{"sweep", 0, {}};
    for (const auto& [key, x] : records.all())
      if (store::is_tombstone(key, x.value) && x.version < below && deletion.pieces.size() < most)
        deletion.pieces.push_back({key, {}});
    if (!deletion.pieces.empty()) write({&deletion, 1}).value();
    return deletion.pieces.size() == most;
  }

  std::string identity = "id";
  store::table records;
  std::uint64_t last_version = 0;
};

/// Tombstones outlast a simulated cluster, so two nodes' sweepers run by themselves for five days,
/// with restarts. Returns whether the checker has found a wrong deletion.
bool loses_young_tombstone(std::uint64_t seed) {
  topology::random_source random{seed};
  trusting_engine engine;
  std::chrono::minutes now{0};
  deletion_checker checker{engine.records, [&now] { return now; }};
  const store::tombstone_sweeper fresh{planted_fault::rules()};
  std::array sweepers{fresh, fresh};
  for (; now < 5 * 24h; now += 1min * (1 + random.below(9))) {
    const std::string key = "s/shelves/" + std::to_string(random.below(300));
    const store::change next{key, engine.records.read({key}).version,
                             random.one_in(2) ? "\x03\x90" : "\x02\x90\xa0\x90"};
    engine.write({&next, 1}).value();
    store::tombstone_sweeper& node = sweepers.at(random.below(sweepers.size()));
    if (random.one_in(100)) node = fresh;
    node.run(engine, store::tombstone_sweeper::time_point{now});
  }
  if (!planted_fault::is_planted()) CHECK(checker.reasons["expired tombstone"] > 0);
  return !checker.findings.empty();
}

}  // namespace

TEST_CASE("background jobs delete and rewrite only what they may, while the keys change" *
          seeds::suite()) {
  const seeds all{6, 500};
  std::map<std::string, std::size_t> reasons;
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    const plan p = plan_of(seed);
    INFO(describe(p), "replay: ./dev replay ", seed, " cleanup");
    warehouse service{p, seeds::replaying()};
    const deletion_checker& checked = service.play();
    CHECK(checked.findings.empty());
    for (const auto& [reason, count] : checked.reasons) reasons[reason] += count;
    CHECK(!loses_young_tombstone(seed));
  }
  for (const auto& [reason, count] : reasons) std::printf("%9zu %s\n", count, reason.c_str());
}

TEST_CASE("the sweeper of release 0.4 deletes live rows of other keys" *
          doctest::skip(seeds::replaying())) {
  CHECK(finds(&fault_switches::sweep_one_generation, "deleted from m/", 1));
}

TEST_CASE("without one of its rules, a job for journals or indexes loses data" *
          doctest::skip(seeds::replaying())) {
  CHECK(finds(&fault_switches::trim_only_excess, "deleted from m/shelves%2Flog/", 1));
  CHECK(finds(&fault_switches::recheck_filled_rows, "the index is wrong", 115));
  CHECK(finds(&fault_switches::drop_only_stale_indexes, "deleted from n/", 1));
}

TEST_CASE("without write marks, an index misses the changes of a build that lacks it" *
          doctest::skip(seeds::replaying())) {
  CHECK(finds(&fault_switches::mark_writes, "the index is wrong", 5));
}

TEST_CASE("without one of its rules, a job for queues loses messages" *
          doctest::skip(seeds::replaying())) {
  CHECK(finds(&fault_switches::keep_waiting_in_block, "/e/", 3,
              [](const plan& p) { return p.limits.block_gaps == 1; }));
  CHECK(finds(&fault_switches::keep_shared_rows, "/archive/", 1));
}

TEST_CASE("without one of its rules, a job that reads a wrong clock loses data" *
          doctest::skip(seeds::replaying())) {
  const auto is_ahead = [](const plan& p) { return p.is_one_clock_ahead; };
  CHECK(finds(&fault_switches::check_clock_for_entries, "m/shelves%2Frecent/", 5, is_ahead));
  CHECK(finds(&fault_switches::check_clock_for_keys, "deleted from i/", 5, is_ahead));
  CHECK(finds(&fault_switches::adopt_swept_reminders, "deleted from w/", 53, is_ahead));
  CHECK(some_seed_fails_without(&fault_switches::age_tombstones, loses_young_tombstone));
}

TEST_CASE("without one of its rules, `state migrate` loses data" *
          doctest::skip(seeds::replaying())) {
  CHECK(finds(&fault_switches::check_converted_version, "overwritten", 31));
  CHECK(finds(&fault_switches::scan_before_unlisting, "deleted from k/", 1));
}

}  // namespace cleanup
