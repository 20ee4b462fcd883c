// SPDX-License-Identifier: BSD-3-Clause
// The rows of a change behave the same on SQLite, etcd and PostgreSQL.
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <random>

#include "engine_tools.hpp"

namespace {

/// Makes the test case run once for each engine, on an empty store.
void on_each_engine(const std::function<void(database&)>& check) {
  SUBCASE("SQLite") {
    const servers::folder here;
    check(*sqlite_file::open(here.path / "store.db", 0ms).value());
  }
  SUBCASE("etcd") {
    const servers::etcd one{1};
    server_options to = options_of(one);
    check(*opened(to));
  }
  SUBCASE("PostgreSQL") {
    const servers::postgresql one;
    server_options to = options_of(one);
    check(*opened(to));
  }
}

/// Writes rows with a change whose record does not exist before or after it.
void write_rows(database& store, std::vector<piece> rows) {
  const change c{"none", 0, {}, false, std::move(rows)};
  REQUIRE(store.write({&c, 1}).value().front().version != 0);
  CHECK(store.read({c.key}).value().version == 0);
}

std::vector<piece> scan_rows(database& store) {
  return store.read({{}, 1'000, "x/", "x0"}).value().rows;
}

std::vector<piece> numbered_rows(std::size_t count, const std::string& value) {
  std::vector<piece> rows;
  rows.reserve(count);
  for (std::size_t i = 0; i < count; ++i) rows.push_back({"x/" + std::to_string(i), value});
  return rows;
}

/// The second number of rows exceeds one etcd transaction.
constexpr std::array<std::size_t, 2> row_counts{50, 300};

}  // namespace

TEST_CASE("a change of an absent record that only deletes rows succeeds, also if they are gone") {
  on_each_engine([](database& store) {
    for (const std::size_t count : row_counts) {
      write_rows(store, numbered_rows(count + 1, "value"));
      write_rows(store, numbered_rows(count, {}));
      CHECK(scan_rows(store).size() == 1);
      write_rows(store, numbered_rows(count, {}));
      CHECK(scan_rows(store).size() == 1);
    }
  });
}

TEST_CASE("the last write of a row in one change takes effect") {
  on_each_engine([](database& store) {
    for (const std::size_t count : row_counts) {
      std::vector<piece> rows = numbered_rows(count, "first");
      for (const piece& deletion : numbered_rows(count, {})) rows.push_back(deletion);
      rows.push_back({"x/7", "last"});
      write_rows(store, rows);
      const std::vector<piece> found = scan_rows(store);
      REQUIRE(found.size() == 1);
      CHECK(found.front().value == "last");
    }
  });
}

TEST_CASE("row keys of 2,000 arbitrary bytes are written, scanned in byte order and deleted") {
  on_each_engine([](database& store) {
    std::minstd_rand random{1};  // PostgreSQL would compress repetitive keys in its index
    for (const std::size_t count : row_counts) {
      std::vector<piece> rows(count, {"x/", "value"});
      for (piece& row : rows)
        while (row.key.size() < 2'000) row.key += static_cast<char>(random() % 256);
      write_rows(store, rows);
      std::ranges::sort(rows, {}, &piece::key);
      CHECK(std::ranges::equal(scan_rows(store), rows, {}, &piece::key, &piece::key));
      for (piece& row : rows) row.value.clear();
      write_rows(store, rows);
      CHECK(scan_rows(store).empty());
    }
  });
}
