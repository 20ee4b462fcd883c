// SPDX-License-Identifier: BSD-3-Clause
// Format 2 of the store file, against a model.
#include <coppice/runtime/store/sqlite/copy_private.hpp>
#include <coppice/runtime/store/sqlite/record_log_private.hpp>
#include <coppice/runtime/store/sqlite/snapshot_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <doctest/doctest.h>

#include <cstdlib>
#include <random>

#include "faulty_disk.hpp"
#include "folders.hpp"

namespace {

using namespace std::chrono_literals;
using namespace coppice::store;
using contents = std::map<std::string, std::string>;

contents as_map(const std::vector<piece>& rows) {
  contents all;
  for (const piece& row : rows) all[row.key] += row.value;
  return all;
}
look everything() { return {{}, 10'000, "", "~"}; }

struct modelled_store {
  modelled_store() = default;
  modelled_store(const modelled_store&) = delete;
  modelled_store& operator=(const modelled_store&) = delete;
  ~modelled_store() {
    disk.on_change = [] {};
    file.reset();
    std::filesystem::remove_all(folder);
  }

  void open() {
    file = sqlite_file::open(path, 0ms, {}, {},
                             {.max_value_bytes = 600, .fold_bytes = 6'000, .max_bytes = 9'000})
               .value();
  }
  std::string any_key(char kind) { return kind + std::to_string(random() % 40); }
  std::string any_value() {
    if (random() % 5 == 0) return {};
    return std::to_string(random()) +
           std::string(random() % (random() % 10 == 0 ? 5'000 : 200), '\xff');
  }

  /// Returns whether the batch was written.
  bool write_any() {
    std::vector<change> batch(1 + random() % (random() % 30 == 0 ? 60 : 2));
    std::vector<bool> is_applied;
    for (change& c : batch) {
      c = {any_key('r'), 0, any_value()};
      while (random() % 2 == 0) c.pieces.push_back({any_key('p'), any_value()});
      const std::uint64_t outdated = random() % 10 == 0 ? std::uint64_t{1} << 60 : 0;
      c.seen = acknowledged.read({c.key}).version + outdated;
      is_applied.push_back(in_flight.write(c).version != 0);
      c.seen = versions[c.key] + outdated;
    }
    const auto done = file->write(batch);
    if (!done) {
      REQUIRE(done.error().code() == coppice::errc::limit);
      in_flight = acknowledged;
      return false;
    }
    for (std::size_t i = 0; i < batch.size(); ++i) {
      REQUIRE(((*done)[i].version != 0) == is_applied[i]);
      if (is_applied[i]) versions[batch[i].key] = batch[i].value.empty() ? 0 : (*done)[i].version;
    }
    acknowledged = in_flight;
    return true;
  }

  void check_any_read() {
    const look l{any_key('r'), static_cast<std::uint32_t>(random() % 50), any_key('p'),
                 any_key(random() % 2 ? 'p' : 'r'), random() % 4 == 0};
    const record found = file->read(l).value(), expected = acknowledged.read(l);
    REQUIRE(found.version == versions[l.key]);
    REQUIRE(found.value == expected.value);
    REQUIRE(std::ranges::is_sorted(found.rows, {}, &piece::key));
    REQUIRE((as_map(found.rows) == as_map(expected.rows)));
  }

  /// Each unsynced write survives with the probability `quarters` / 4.
  void check_crash(unsigned quarters) {
    disk.save_after_crash(crashed, [&] { return random() % 4 < quarters; });
    const contents copied = as_map(sqlite_reader::open(crashed).value()->next().value());
    REQUIRE(sqlite_reader::open(crashed).value()->estimate_size().value() == copied.size());
    REQUIRE((copied == as_map(acknowledged.read(everything()).rows) ||
             copied == as_map(in_flight.read(everything()).rows)));
    REQUIRE((as_map(sqlite_file::open(crashed, 0ms).value()->read(everything()).value().rows) ==
             copied));
  }

  std::uint64_t select_after_crash(const char* sql) const {
    disk.save_after_crash(crashed, [] { return true; });
    sqlite3* db = nullptr;
    sqlite3_open(crashed.c_str(), &db);
    return select_number(sqlite_connection{db}.get(), sql);
  }

  std::string folder = "/tmp/coppice-log-XXXXXX";
  const std::string path = ::mkdtemp(folder.data()) + std::string{"/a.db"},
                    crashed = folder + "/crashed.db";
  faulty_disk disk{path};
  std::mt19937 random{1};
  std::unique_ptr<sqlite_file> file;
  table acknowledged, in_flight;
  std::map<std::string, std::uint64_t> versions;
};

}  // namespace

TEST_CASE_FIXTURE(modelled_store, "reads equal the model's through folds and a full disk") {
  open();
  int refused = 0;
  disk.is_full = [this] { return random() % 60 == 0; };
  for (int i = 0; i < 1'500; ++i) {
    refused += write_any() ? 0 : 1;
    check_any_read();
    if (i % 50 == 0) check_crash(4);
  }
  CHECK(refused > 50);
  const std::uint64_t log_bytes = select_after_crash("SELECT sum(length(changes)) FROM log");
  CHECK(log_bytes > 0);
  CHECK(log_bytes < 12'000);
}

TEST_CASE_FIXTURE(modelled_store, "a power loss at any write keeps whole, acknowledged batches") {
  open();
  unsigned crashes = 0;
  disk.on_change = [&] { check_crash(++crashes % 5); };
  for (int i = 0; i < 70; ++i) {
    REQUIRE(write_any());
    check_crash(0);
  }
  file.reset();
  CHECK(crashes > 300);
  CHECK(select_after_crash("SELECT count(*) + 1 FROM log") == 1);
}

TEST_CASE_FIXTURE(modelled_store,
                  "the migration to format 2 survives a power loss or a full disk at any write") {
  open();
  for (int i = 0; i < 10; ++i) REQUIRE(write_any());
  file.reset();
  sqlite3* db = nullptr;
  sqlite3_open(path.c_str(), &db);
  REQUIRE(change_store_format(sqlite_connection{db}.get(), sqlite_file::format_without_log));
  disk.on_change = [this] { check_crash(random() % 5); };
  int allowed = 0, left = 0;
  disk.is_full = [&left] { return --left < 0; };
  for (; select_after_crash("PRAGMA user_version") == 1; ++allowed) {
    REQUIRE(allowed < 200);
    left = allowed;
    static_cast<void>(sqlite_file::open(path, 0ms));
  }
  disk.is_full = [] { return false; };
  CHECK(allowed > 2);
  open();
  for (int i = 0; i < 50; ++i) check_any_read();
}

TEST_CASE_FIXTURE(modelled_store, "a backup of a running store has format 1 and all of the log") {
  open();
  for (int i = 0; i < 25; ++i) REQUIRE(write_any());
  const auto target = coppice::staged_file::create(folder + "/copy.db").value();
  for (const auto copy = sqlite_copy::start(*file, target->descriptor()).value();
       copy->step().value();)
    REQUIRE(write_any());
  REQUIRE(target->publish());
  sqlite3* db = nullptr;
  sqlite3_open(target->path().c_str(), &db);
  CHECK(select_number(sqlite_connection{db}.get(), "PRAGMA user_version") == 1);
  CHECK((as_map(sqlite_reader::open(target->path()).value()->next().value()) ==
         as_map(acknowledged.read(everything()).rows)));
}

TEST_CASE_FIXTURE(modelled_store, "the golden log is replayed, and a damaged one is refused") {
  std::filesystem::copy_file(source_path("tests/store/golden/store-7.db"), crashed);
  file = sqlite_file::open(crashed, 0ms).value();
  CHECK((as_map(file->read(everything()).value().rows) == contents{{"changed", "new"},
                                                                   {"direct", "new"},
                                                                   {"logged", "only"},
                                                                   {"s/a/erased", "\3"},
                                                                   {"s/a/revived", "alive"}}));
  CHECK(file->read({"changed"}).value().version == 3);
  file->sweep();
  file.reset();
  file = sqlite_file::open(crashed, 0ms).value();
  CHECK((as_map(file->read({{}, 9, "s", "t"}).value().rows) == contents{{"s/a/revived", "alive"}}));
  file.reset();

  sqlite3* db = nullptr;
  sqlite3_open(crashed.c_str(), &db);
  REQUIRE(run_sql(sqlite_connection{db}.get(), "INSERT INTO log VALUES (9, x'a5')") == SQLITE_OK);
  CHECK(sqlite_file::open(crashed, 0ms)
            .error()
            .why()
            ->what.ends_with("row 9 of its log is malformed"));
  CHECK_FALSE(sqlite_reader::open(crashed));
}
