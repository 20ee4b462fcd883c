// SPDX-License-Identifier: BSD-3-Clause
// The row sweeper's cost and its races. simulation/cleanup_test.cpp runs it under faults.
#include "golden_rows.hpp"
#include "lockers.hpp"

#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/durable/detail/ordered_bytes.hpp>
#include <coppice/runtime/durable/rows/deletion_pages_private.hpp>
#include <coppice/runtime/durable/rows/row_sweep_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

using namespace lockers;

namespace {

/// A store with the journal `log` of the group `g`, and the sweep's I/O.
struct swept_store {
  static std::string prefix(const std::string& actor, std::uint64_t generation) {
    return detail::generation_prefix(detail::collection_prefix("g/log"), actor, generation);
  }
  /// Commits an actor with the entries from 1 to `last`.
  void add(const std::string& actor, std::uint64_t generation, std::uint64_t last) {
    detail::dedup_table table;
    table.collections.push_back({"log", detail::collection_kind::journal, generation, 1, last});
    int state = 0;
    std::vector<std::byte> buffer;
    const std::string key = detail::actor_record_key("g", actor);
    store::change commit{
        key, records.read({key}).version,
        detail::encode_record(table, detail::row_codec(state), {}, buffer).value()};
    for (std::uint64_t number = 1; number <= last; ++number)
      commit.pieces.push_back({prefix(actor, generation) + detail::ordered_integer(number), "x"});
    records.write(commit);
  }
  std::size_t rows(const std::string& actor, std::uint64_t generation) const {
    const std::string from = prefix(actor, generation);
    return records.read({{}, UINT32_MAX, from, detail::end_of_prefix(from)}).rows.size();
  }

  /// Calls `between` after each request.
  void sweep(
      std::uint64_t max_entries, const std::function<void()>& between = [] {}) {
    detail::row_sweep pass{
        {"m/", "m0",
         [=](const detail::row_place&) { return detail::row_sweep::limits{max_entries}; }, false,
         first_rows}};
    pass.limit_pages(page_rows);
    while (const auto question = pass.question()) {
      std::vector<store::piece> page = records.read(*question).rows;
      rows_read += page.size();
      ++requests;
      between();
      pass.take(std::move(page), 0);
      for (const store::change& deletion : pass.take_deletions()) {
        records.write(deletion);
        ++requests;
        between();
      }
    }
  }

  store::table records;
  std::uint32_t first_rows = 1'000, page_rows = 10'000;
  std::size_t requests = 0, rows_read = 0;
};

}  // namespace

TEST_CASE("a sweep keeps the rows that are committed beside a generation which it deletes") {
  swept_store s;
  s.page_rows = 100;
  s.add("m", 5, 250);
  s.add("m", 9, 130);
  std::uint64_t added = 0;
  s.sweep(100, [&] {
    s.add("a" + std::to_string(++added), 1, 2);
    s.add("z" + std::to_string(added), 1, 2);
  });
  CHECK(s.rows("m", 5) == 0);
  CHECK(s.rows("m", 9) == 100);
  REQUIRE(added > 4);
  for (; added > 0; --added)
    CHECK(s.rows("a" + std::to_string(added), 1) + s.rows("z" + std::to_string(added), 1) == 4);
}

TEST_CASE("a sweep keeps a generation that begins while it deletes the previous one") {
  for (const std::uint64_t next : {4U, 6U})
    for (std::size_t at = 1; at < 8; ++at) {
      swept_store s;
      s.page_rows = 100;
      s.add("m", 5, 250);
      s.records.write({"s/g/m", s.records.read({"s/g/m"}).version, {}});
      s.sweep(0, [&] {
        if (s.requests == at) s.add("m", next, 3);
      });
      CHECK(s.rows("m", 5) == 0);
      CHECK(s.rows("m", next) == 3);
    }
}

TEST_CASE("a sweep takes neither a short page of records nor a damaged record for an erasure") {
  swept_store s;
  for (const char* const actor : {"a", "a-", "a/b", "a0", "b", "c"}) s.add(actor, 1, 1);
  for (const char* const actor : {"a!", "a-1", "a1"})
    s.records.write({detail::actor_record_key("g", actor), 0, std::string(900'000, 'x')});
  s.records.write({"s/g/b", s.records.read({"s/g/b"}).version, "damaged"});
  s.records.write({"s/g/c", s.records.read({"s/g/c"}).version, {}});
  s.records.write({"m/malformed", 0, "x"});
  s.sweep(0);
  for (const char* const actor : {"a", "a-", "a/b", "a0", "b"}) CHECK(s.rows(actor, 1) == 1);
  CHECK(s.rows("c", 1) == 0);
  CHECK(s.records.all().contains("m/malformed"));
}

TEST_CASE("a sweep with nothing to delete needs at most 20 requests for 1,000 keys") {
  for (const std::uint64_t entries : {1U, 10U, 100U}) {
    swept_store s;
    for (int key = 0; key < 1'000; ++key) s.add(std::to_string(key), 1, entries);
    s.sweep(100);
    CAPTURE(entries);
    CAPTURE(s.requests);
    CHECK(s.records.all().size() == 1'000 * (entries + 1));
    CHECK(s.requests <= 20 - 3);  // a pass also reads and writes its cursor, and looks for indexes
  }
}

TEST_CASE("a sweep does not read long journals to their ends") {
  swept_store s;
  for (int key = 0; key < 100; ++key) s.add(std::to_string(key), 1, 1'500);
  s.sweep(0);
  CHECK(s.requests <= 100);
  CHECK(s.rows_read < 100 * 1'500 / 3);
}

TEST_CASE("a journal is not read again before its oldest entry can have expired") {
  site s;
  s.turn("a", {appends("x", 1, recent)});
  s.overwrite("m:lockers/recent", "m/");
  std::size_t passes = 0;
  s.store.records().before_write = [&](const store::change& c) {
    passes += c.key == "m:lockers/recent" ? 1 : 0;
  };
  s.run.advance(59min);
  CHECK(passes == 1);
  s.run.advance(17min);
  CHECK(passes == 2);
  CHECK(s.rows("m/") == 0);
  s.store.records().before_write = nullptr;
}

TEST_CASE("a pass for old entries continues at its stored cursor, and the next begins again") {
  site first;
  for (const char* const key : {"a", "c"}) first.turn(key, {appends("x", 1, recent)});
  golden_rows::load(first.store.records(), "sweep-cursor-row.txt");
  testing::executor later;
  later.wall_time(first.run.wall_time() + 2h);
  first.store.connect(later);
  const supervised_tree tree{later.system(), "fleet",
                             [&](children& top) { top.keyed<locker>("lockers", &first.turns); }};
  later.advance(5min + 15s);
  CHECK(first.rows("m/lockers%2Frecent/a/") == 1);
  CHECK(first.rows("m/lockers%2Frecent/c/") == 0);
  later.advance(15min);
  CHECK(first.rows("m/") == 0);
}

TEST_CASE("a page of deletions has one change of each sequence, and keeps the order of its rows") {
  const auto pages_of = [](std::size_t page_rows, std::size_t rows_per_change) {
    detail::deletion_pages all{rows_per_change};
    all.add({{"p", 0, {}, false, {{"a", {}}, {"b", {}}}}, {"q", 0, {}, false, {{"x", {}}}}});
    all.add({{"p", 0, {}, false, {{"c", {}}, {"d", {}}}}, {"r", 0, {}, false, {{"y", {}}}}});
    std::string pages;
    for (; !all.empty(); pages.back() = '|')
      for (const store::change& deletion : all.take(page_rows)) {
        for (const store::piece& row : deletion.pieces) pages += row.key;
        pages += ' ';
      }
    return pages;
  };
  CHECK(pages_of(3, SIZE_MAX) == "abc|dxy|");
  CHECK(pages_of(9, SIZE_MAX) == "abcdxy|");
  CHECK(pages_of(9, 2) == "ab xy|cd|");
}

TEST_CASE("deletions that cannot fill a page are collected only up to a limit") {
  detail::deletion_pages all{100};
  const store::change megabyte{"p", 0, {}, false, {1'024, {std::string(1'024, 'k'), {}}}};
  all.add({megabyte});
  CHECK_FALSE(all.wants_more(100));
  CHECK(all.wants_more(101));
  all.add({megabyte, megabyte, megabyte});
  CHECK_FALSE(all.wants_more(101));
  all.take(100);
  CHECK(all.wants_more(101));
}

TEST_CASE("a sweep that trims long journals reads little more than it deletes") {
  swept_store s;
  for (int key = 0; key < 2; ++key) s.add(std::to_string(key), 1, 3'000);
  s.first_rows = 1;
  s.sweep(2'990);
  CHECK(s.rows("0", 1) + s.rows("1", 1) == 2 * 2'990);
  CHECK(s.rows_read < 3'100);  // the second page lists all of the second journal
}

TEST_CASE(
    "the row sweeper's jobs are reported as overdue during an outage, and catch up after it") {
  site s;
  const auto overdue_minutes = [&s](const char* task) {
    detail::core& home = detail::core_of(s.run.system());
    detail::background_work::of(home).update_gauges(home);
    return home.metrics.value("coppice_background_overdue_seconds", {{"task", task}})
               .value_or(-60) /
           60;
  };
  detail::context_of(detail::core_of(s.run.system())).limits.background_interval_ms = 10'000;
  s.turn("a", {appends("x", 300)});
  s.turn("a", {erases()});
  s.store.outage(true);
  s.run.advance(90s);
  const auto tasks = {"erased_rows", "journal_entries", "unused_rows"};
  for (const char* const task : tasks) CHECK(overdue_minutes(task) > 1);
  s.store.outage(false);
  s.run.advance(2s);
  CHECK(s.rows("m/") == 0);
  for (const char* const task : tasks) CHECK(overdue_minutes(task) == 0);
}

TEST_CASE("the row sweeper pauses while the node has requests") {
  const auto time_to_sweep = [](bool has_requests) {
    site s{false};
    for (int i = 0; i < 4; ++i) s.turn("a", {appends("x", 500)});
    s.store.records().write({"s/lockers/a", s.store.records().read({"s/lockers/a"}).version, {}});
    s.run.advance(9'500ms);
    if (has_requests) s.turn("b", {appends("x", 1)});
    const auto time_until = [&s](std::size_t rows) {
      int ms = 0;
      for (; ms < 5'000 && s.rows("m/lockers%2Fhistory/a/") > rows; ms += 5) s.run.advance(5ms);
      return ms;
    };
    time_until(1'999);
    return time_until(0);
  };
  CHECK(time_to_sweep(true) > 2 * time_to_sweep(false));
}

TEST_CASE("of two processes that begin a long pass together, one gives up within seconds") {
  testing::memory_store store{{.max_latency = 50ms, .batching = testing::store_batching{}}};
  for (std::uint64_t i = 0; i < 5'000; ++i)
    store.records().write(
        {swept_store::prefix(std::to_string(i % 100), 1) + detail::ordered_integer(i), 0, "x"});
  process first{store, false}, second{store, false};
  std::size_t deletions = 0;
  store.records().before_write = [&](const store::change& c) { deletions += c.pieces.size(); };
  for (int i = 0; i < 3'000; ++i)
    for (process* const each : {&first, &second}) each->run.advance(20ms);
  store.records().before_write = nullptr;
  CHECK(first.rows("m/") == 0);
  CHECK(deletions < 5'500);
}
