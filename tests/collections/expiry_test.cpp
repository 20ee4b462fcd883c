// SPDX-License-Identifier: BSD-3-Clause
// The rates of the jobs for rows on a slow store, and their wait after a start.
#include "lockers.hpp"

#include <coppice/runtime/durable/background_work_private.hpp>

#include <algorithm>
#include <functional>
#include <utility>
#include <vector>

using namespace lockers;

namespace {

constexpr std::size_t no_row_limit = 0, etcd_row_limit = 100;
constexpr journal<int> readings{.name = "readings", .max_age = 2s};

struct measure {
  static constexpr std::string_view name = "expiry.measure";
  int sensor = 0;
  int entries = 0;
  static constexpr auto key = &measure::sensor;
  using reply = done;
};

class sensor : public durable<status, measure> {
 public:
  static constexpr auto collections = std::tuple{readings};
  done on(const measure& m) {
    for (int i = 0; i < m.entries; ++i) readings.append(*this, i);
    return {};
  }
};

/// A batch takes 100 ms on average, and requests wait for the batch before theirs.
struct slow_store {
  testing::memory_store slow{
      {.max_latency = 100ms, .batching = testing::store_batching{.max_in_flight = 1}}};
};

/// Counts the rows that begin with `root`.
struct slow_site : slow_store, process {
  slow_site(std::size_t row_limit, const char* root) : process(slow, false) {
    detail::background_work::of(detail::core_of(run.system())).limit_changes(0, row_limit);
    slow.records().before_write = [this, root](const store::change& c) {
      std::size_t count = 0;
      for (const store::piece& row : c.pieces) {
        if (!row.key.starts_with(root)) continue;
        ++count;
        ++(row.value.empty() ? deleted : added);
      }
      if (!c.key.starts_with("s/")) largest_change = std::max(largest_change, count);
    };
  }
  ~slow_site() { slow.records().before_write = nullptr; }

  /// Returns the seconds that have passed, up to ten minutes.
  int advance_until(const std::function<bool()>& condition) {
    int seconds = 0;
    for (; seconds < 600 && !condition(); ++seconds) run.advance(1s);
    return seconds;
  }

  std::size_t added = 0, deleted = 0;
  std::size_t largest_change = 0;  ///< of a job
};

/// Appends to the sensors in turn, and returns the most entries that were stored in each 30 s.
std::vector<std::size_t> peaks_under_load(slow_site& s, int sensors, int entries_each) {
  constexpr int entries_in_100_ms = 100, steps_in_period = 300;
  keyed_ref<sensor> all;
  s.other_build = [&all](children& top) { all = top.keyed<sensor>("sensors"); };
  s.restart();
  std::vector<std::size_t> peaks(3);
  int turns = 0;
  for (std::size_t& peak : peaks)
    for (int i = 0; i < steps_in_period; ++i) {
      for (int sent = 0; sent < entries_in_100_ms; sent += entries_each)
        s.run.send(all, measure{turns++ % sensors, entries_each});
      s.run.advance(100ms);
      peak = std::max(peak, s.added - s.deleted);
    }
  s.other_build = nullptr;
  return peaks;
}

}  // namespace

TEST_CASE("at 1,000 appends a second, a journal with max_age stops growing on a slow store") {
  int sensors = 0, entries_each = 100;
  std::size_t row_limit = no_row_limit;
  SUBCASE("with one actor") { sensors = 1; }
  SUBCASE("with few actors") { sensors = 4; }
  SUBCASE("with many actors") { sensors = 2'000, entries_each = 20; }
  SUBCASE("with few actors on etcd") { sensors = 8, row_limit = etcd_row_limit; }
  slow_site s{row_limit, "m/"};
  const std::vector<std::size_t> peaks = peaks_under_load(s, sensors, entries_each);
  REQUIRE(s.added > 89'000);
  // The peaks vary with the timing of the passes. With 100 rows in each commit, they would rise by
  // over 20,000 in each period.
  CHECK(peaks[2] < peaks[1] + 5'000);
  CHECK(peaks[2] < 40'000);
  CHECK((s.largest_change <= etcd_row_limit) == (row_limit == etcd_row_limit));
}

TEST_CASE("the rows of a large erased actor are deleted in growing pages, except on etcd") {
  for (const std::size_t row_limit : {no_row_limit, etcd_row_limit}) {
    slow_site s{row_limit, "m/"};
    s.run.advance(15s);  // the pass over all rows must not help
    s.turn("a", {appends("x", 5'000)});
    s.turn("a", {erases()});
    s.advance_until([&s] { return s.deleted >= 5'000; });
    CHECK(s.rows("m/") == 0);
    if (row_limit == etcd_row_limit) CHECK(s.largest_change == etcd_row_limit);
    else CHECK(s.largest_change > 300);
  }
}

TEST_CASE("the number of erased actors that share a round trip grows with the pages") {
  constexpr std::size_t actors = 2'000;
  slow_site s{etcd_row_limit, "m/"};
  s.run.advance(15s);
  for (const step& each : {appends("x"), erases()}) {
    for (std::size_t i = 0; i < actors; ++i) s.run.send(s.all, s.event(std::to_string(i), {each}));
    s.advance_until([&s] { return s.added == actors; });
  }
  // With 32 actors at a time, the four round trips for each would take 25 s.
  CHECK(s.advance_until([&s] { return s.deleted >= actors; }) < 12);
  CHECK(s.rows("m/") == 0);
  CHECK(s.largest_change <= etcd_row_limit);
}

TEST_CASE("an index is filled and removed in growing pages, except on etcd") {
  constexpr std::size_t actors = 2'000;
  for (const std::size_t row_limit : {no_row_limit, etcd_row_limit}) {
    slow_site s{row_limit, "n/"};
    const auto check_changes = [&] {
      const std::size_t largest = std::exchange(s.largest_change, 0);
      if (row_limit == etcd_row_limit) CHECK(largest == etcd_row_limit);
      else CHECK(largest > 150);
    };
    s.turn("a", {becomes({"north"})});
    for (std::size_t i = 1; i < actors; ++i)
      s.overwrite("s/lockers/" + std::to_string(i), s.slow.records().read({"s/lockers/a"}).value);
    s.is_indexed = true;
    s.restart();
    s.run.advance(2min);
    CHECK(s.rows("n/") == actors);
    check_changes();

    s.is_indexed = false;
    s.restart();
    s.turn("a", {becomes({"south"})});
    s.run.advance(1h);
    CHECK(s.rows("n/") == 0);
    check_changes();
  }
}

TEST_CASE("a process that starts with its clock ahead deletes no old entries for five minutes") {
  site first{false};
  keyed_ref<sensor> sensors;
  first.turn("a", {appends("x", 3, recent)});
  first.other_build = [&](children& top) {
    top.keyed<locker>("lockers", &first.turns);
    sensors = top.keyed<sensor>("sensors");
  };
  first.restart();
  first.run.ask(sensors, measure{1, 2}).value();

  constexpr auto clock_error = 61min;  // so the lockers' entries seem to have just expired
  testing::executor later;
  later.wall_time(first.run.wall_time() + clock_error);
  first.store.connect(later);
  const supervised_tree tree{later.system(), "fleet", first.other_build};
  later.run_until_idle();
  later.ask(std::exchange(sensors, {}), measure{2, 10}).value();
  later.advance(295s);
  CHECK(first.rows("m/lockers") == 3);
  CHECK(first.rows("m/sensors") == 2);  // the process's own entries have expired
  SUBCASE("and keeps them if the clock is corrected") {
    later.wall_time(later.wall_time() - clock_error);
    later.advance(30min);
    CHECK(first.rows("m/lockers") == 3);
  }
  SUBCASE("and then believes its clock") {
    later.advance(20s);
    CHECK(first.rows("m/") == 0);
  }
}
