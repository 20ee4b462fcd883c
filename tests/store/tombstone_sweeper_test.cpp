// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/store/tombstone_sweeper_private.hpp>

#include <doctest/doctest.h>

#include <sqlite3.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "golden_rows.hpp"
#include "scratch.hpp"

using namespace std::chrono_literals;
using namespace coppice;
using namespace coppice::store;

namespace {

/// Its versions follow a wall clock that the test sets, and it deletes whatever it is allowed to.
struct clocked_database final : database {
  const std::string& id() const noexcept override { return identity; }
  result<std::uint64_t> take_number() override { return clock; }
  result<std::uint64_t> next_version() override { return clock; }
  result<record> read(const look& l) override { return records.read(l); }
  result<std::vector<written>> write(std::span<const change> all) override {
    return std::vector{records.write(all.front())};
  }
  bool sweep(std::uint64_t below, std::uint32_t most) override {
    largest_page = std::max(largest_page, most);
    std::erase_if(tombstones, [&](const auto& one) {
      if (one.second >= below || most == 0) return false;
      --most;
      return true;
    });
    return most == 0;
  }

  void erase(const std::string& key) { tombstones[key] = clock; }
  void run(std::vector<tombstone_sweeper>& nodes, std::chrono::minutes time) {
    for (; time > 0min; --time, now += 1min, clock += 60)
      for (tombstone_sweeper& node : nodes) node.run(*this, now);
  }

  std::string identity = "id";
  table records;
  std::uint32_t largest_page = 0;
  std::map<std::string, std::uint64_t> tombstones;
  std::uint64_t clock = 1'000'000'000;  ///< seconds
  tombstone_sweeper::time_point now{};
};

constexpr std::uint64_t year_seconds = 31'536'000;

}  // namespace

TEST_CASE("a tombstone lives for one to two days of use, whatever the wall clock does") {
  clocked_database store;
  std::vector<tombstone_sweeper> nodes(1);
  SUBCASE("with one node") {}
  SUBCASE("with three nodes") { nodes.resize(3); }
  store.run(nodes, 23h);
  store.erase("a");

  store.clock += year_seconds;
  store.run(nodes, 24h);
  CHECK(store.tombstones.contains("a"));

  store.run(nodes, 3h);
  CHECK(store.tombstones.empty());
}

TEST_CASE("the tombstones of a day are deleted in pages, without waiting for the next sweep") {
  clocked_database store;
  std::vector<tombstone_sweeper> nodes(1);
  for (int i = 0; i < 5'000; ++i) store.erase(std::to_string(i));
  for (int minutes = 0; minutes < 1'500 && !nodes[0].is_deleting(); ++minutes)
    store.run(nodes, 1min);
  CHECK(store.tombstones.size() > 4'900);
  for (int i = 0; i < 30; ++i) nodes[0].run(store, store.now += 10ms);
  CHECK(store.tombstones.empty());
  CHECK(store.largest_page == 1'000);
  CHECK_FALSE(nodes[0].is_deleting());
}

TEST_CASE("the age of tombstones adds up over restarts, without the time between them") {
  clocked_database store;
  store.erase("a");
  for (int hours = 0; hours < 30; hours += 6) {
    CHECK(store.tombstones.contains("a"));
    std::vector<tombstone_sweeper> process(1);
    store.run(process, 6h);
    store.clock += year_seconds;
  }
  CHECK(store.tombstones.empty());
}

TEST_CASE("a tombstone that is written while the clock is behind does not expire early") {
  clocked_database store;
  std::vector<tombstone_sweeper> nodes(1);
  store.run(nodes, 47h);
  store.clock -= year_seconds;
  store.run(nodes, 2min);
  store.erase("a");
  store.run(nodes, 2min);
  store.clock += year_seconds;

  store.run(nodes, 24h);
  CHECK(store.tombstones.contains("a"));
  store.run(nodes, 25h);
  CHECK(store.tombstones.empty());
}

TEST_CASE("the golden record of the tombstones' age is read and continued") {
  clocked_database store;
  store.records.write({tombstone_sweeper::key, 0, golden_store_row(tombstone_sweeper::key)});
  store.tombstones = {{"expired", 999}, {"ageing", 1'000}};
  std::vector<tombstone_sweeper> nodes(1);
  store.run(nodes, 11min);
  CHECK(store.tombstones == std::map<std::string, std::uint64_t>{{"ageing", 1'000}});
  CHECK(store.records.read({tombstone_sweeper::key}).value == "1000 2000 1200");
}

TEST_CASE("a file that is opened with a clock far ahead keeps its tombstones for a day") {
  const tools::scratch folder;
  const std::string path = folder.path / "a.db";
  const change tombstone{"s/pages/erased", 0, "\x03 table"};
  REQUIRE(sqlite_file::open(path, 0ms).value()->write({&tombstone, 1}));
  sqlite3* db = nullptr;
  sqlite3_open(path.c_str(), &db);
  REQUIRE(sqlite3_exec(db, "UPDATE records SET version = 1", nullptr, nullptr, nullptr) == 0);
  sqlite3_close(db);
  const auto file = std::move(sqlite_file::open(path, 0ms).value());

  tombstone_sweeper sweeper;
  for (auto hour = 0h; hour <= 24h; ++hour) sweeper.run(*file, tombstone_sweeper::time_point{hour});
  CHECK(file->read({tombstone.key})->version == 1);
  sweeper.run(*file, tombstone_sweeper::time_point{25h});
  CHECK(file->read({tombstone.key})->version == 0);
}
