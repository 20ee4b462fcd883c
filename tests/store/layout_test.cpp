// SPDX-License-Identifier: BSD-3-Clause
// The layout of the store file: its size, its shrinking, and the migration of earlier files.
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/store/sqlite/copy_private.hpp>
#include <coppice/runtime/store/sqlite/migration_private.hpp>
#include <coppice/runtime/store/sqlite/server_private.hpp>
#include <coppice/runtime/store/sqlite/snapshot_private.hpp>

#include <doctest/doctest.h>

#include <sys/eventfd.h>

#include <atomic>
#include <csignal>
#include <filesystem>
#include <fstream>
#include <thread>

#include "folders.hpp"
#include "private_disk.hpp"
#include "process.hpp"
#include "skip.hpp"

namespace store_layout {
namespace {

using namespace std::chrono_literals;
using namespace coppice::store;
namespace fs = std::filesystem;

constexpr std::uint64_t mebibyte = 1 << 20;
constexpr int cannot_run = 77;

struct test_file {
  test_file() { REQUIRE(::mkdtemp(directory.data()) != nullptr); }
  ~test_file() { fs::remove_all(directory); }
  test_file(const test_file&) = delete;
  test_file& operator=(const test_file&) = delete;

  std::string path() const { return directory + "/a.db"; }
  std::unique_ptr<sqlite_file> open() {
    const auto append = [this](bool warning, const std::string& line) {
      log += (warning ? "warning: " : "") + line + '\n';
      on_log();
    };
    return sqlite_file::open(path(), 0ms, {}, {append}).value();
  }
  sqlite_connection connect() const {
    sqlite3* db = nullptr;
    sqlite3_open(path().c_str(), &db);
    return sqlite_connection{db};
  }
  void execute(const std::string& sql) const { REQUIRE(run_sql(connect().get(), sql) == 0); }
  std::string select(const char* sql) const { return select_bytes(connect().get(), sql); }

  void copy_golden(int number) const {
    for (const char* suffix : {"", "-wal"}) fs::remove(path() + suffix);
    fs::copy_file(source_path("tests/store/golden/store-" + std::to_string(number) + ".db"),
                  path());
  }
  /// A file of the first layout, with this many additional records of 10 kB.
  void make_old(int records) const {
    copy_golden(3);
    execute("WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < " +
            std::to_string(records) +
            ") INSERT INTO records SELECT CAST('k' || i AS BLOB), i, randomblob(10000) FROM n");
  }
  /// As a drained backlog does under an earlier release.
  void add_free_pages(int megabytes) const {
    execute(
        "PRAGMA secure_delete = OFF; PRAGMA synchronous = OFF; PRAGMA journal_mode = OFF;"
        " CREATE TABLE backlog (b); INSERT INTO backlog VALUES (zeroblob(1000000 * " +
        std::to_string(megabytes) + ")); DROP TABLE backlog");
  }
  /// The store's identity, and all records with their versions.
  std::size_t content_hash() const {
    return std::hash<std::string>{}(
        select("SELECT (SELECT hex(id) FROM store) || group_concat(r) FROM (SELECT hex(key) || ' '"
               " || version || ' ' || hex(value) AS r FROM records ORDER BY key)"));
  }
  bool is_current() const {
    const auto db = connect();
    return has_rowids(db.get()) && can_shrink(db.get());
  }
  bool is_sound() const { return select("PRAGMA integrity_check") == "ok"; }
  bool logged(const char* text) const { return log.find(text) != std::string::npos; }
  std::uint64_t bytes() const { return fs::file_size(path()) + fs::file_size(path() + "-wal"); }
  void fill_disk(std::uint64_t leave_bytes) const {
    const std::uint64_t available = fs::space(directory).available;
    std::ofstream{directory + "/ballast", std::ios::app}
        << std::string(available - std::min(available, leave_bytes), 'x');
  }

  std::string directory = fs::temp_directory_path() / "layout-XXXXXX";
  std::string log;
  std::function<void()> on_log = [] {};
};

/// Sets the keys `prefix` + 0, 1, ... in one commit. A size of 0 deletes them.
bool set_all(sqlite_file& file, const std::string& prefix, int count, std::size_t bytes) {
  std::vector<change> all;
  for (int i = 0; i < count; ++i) {
    const std::string key = prefix + std::to_string(i);
    all.push_back({key, file.read({key})->version, std::string(bytes, 'v')});
  }
  const auto done = file.write(all);
  return done && std::ranges::all_of(*done, [](const written& w) { return w.version != 0; });
}

/// Calls `shrink` as the store process does while it is idle.
bool shrinks_below(const test_file& store, sqlite_file& file, std::uint64_t bytes) {
  for (const auto deadline = std::chrono::steady_clock::now() + 60s;
       std::chrono::steady_clock::now() < deadline;
       std::this_thread::sleep_for(database::shrink_interval))
    if (!file.shrink() && store.bytes() < bytes) return true;
  return false;
}

/// Kills this process before the nth call with which SQLite changes a file.
void kill_at_write(int nth) {
  static int countdown = 0;
  countdown = nth;
  const auto write = +[](int descriptor, const void* from, std::size_t size, off_t offset) {
    if (--countdown == 0) ::raise(SIGKILL);
    return ::pwrite(descriptor, from, size, offset);
  };
  const auto truncate = +[](int descriptor, off_t size) {
    if (--countdown == 0) ::raise(SIGKILL);
    return ::ftruncate(descriptor, size);
  };
  sqlite3_vfs* const vfs = sqlite3_vfs_find(nullptr);
  for (const char* name : {"pwrite", "pwrite64"})
    vfs->xSetSystemCall(vfs, name, reinterpret_cast<sqlite3_syscall_ptr>(write));
  vfs->xSetSystemCall(vfs, "ftruncate", reinterpret_cast<sqlite3_syscall_ptr>(truncate));
}

TEST_CASE_FIXTURE(test_file, "a state of 1,000 bytes takes less than 1,500 on disk") {
  REQUIRE(set_all(*open(), "s/pages/", 500, 1'000));
  // The pages that the log has freed do not grow with the store.
  CHECK(fs::file_size(path()) - 4'096 * std::stoul(select("PRAGMA freelist_count")) <
        500UL * 1'500);
  CHECK(is_current());
  CHECK(log == "");
}

TEST_CASE_FIXTURE(test_file, "small records share no pages with large ones, in any order") {
  auto file = open();
  for (int i = 0; i < 40; ++i) {
    const std::string n = std::to_string(i) + '/';
    REQUIRE(set_all(*file, "large/" + n, 1, 20'000));
    REQUIRE(set_all(*file, "small/" + n, 1, 20));
    for (const std::size_t bytes : {20UL, 3'000UL}) REQUIRE(set_all(*file, "grown/" + n, 1, bytes));
    for (const std::size_t bytes : {3'000UL, 20UL}) REQUIRE(set_all(*file, "cut/" + n, 1, bytes));
  }
  file.reset();
  file = open();  // with an empty WAL
  std::vector<change> small;
  for (const char* prefix : {"small/", "cut/"})
    for (int i = 0; i < 40; ++i) {
      const std::string key = prefix + std::to_string(i) + "/0";
      small.push_back({key, file->read({key})->version, std::string(20, 'w')});
    }
  REQUIRE(file->write(small));
  CHECK(fs::file_size(path() + "-wal") < 6UL * 4'096);
}

TEST_CASE_FIXTURE(test_file, "files of earlier releases are migrated once, with all versions") {
  for (int number = 1; number <= 5; ++number) {
    CAPTURE(number);
    copy_golden(number);
    const std::size_t before = content_hash();
    const std::string counter = select("SELECT version FROM store");
    CHECK(may_need_migration(path()));
    log.clear();
    open();
    CHECK_MESSAGE(logged("a.db: migrated in"), log);
    CHECK(is_current());
    CHECK(select("PRAGMA user_version") == "2");
    CHECK(content_hash() == before);
    CHECK(select("SELECT version FROM store") == counter);
    CHECK_FALSE(may_need_migration(path()));
    log.clear();
    open();
    CHECK(log == "");
  }
}

TEST_CASE_FIXTURE(test_file, "a file of the current layout and format 1 gets format 2") {
  copy_golden(6);
  REQUIRE(is_current());
  REQUIRE(select("PRAGMA user_version") == "1");
  const std::size_t before = content_hash();
  CHECK(open()->read({"large"})->value == std::string(5'000, 'x'));
  CHECK(select("PRAGMA user_version") == "2");
  CHECK(content_hash() == before);
}

TEST_CASE_FIXTURE(test_file, "a failed migration does not prevent a later one") {
  make_old(2);
  const std::size_t before = content_hash();
  execute("CREATE TABLE notes (text)");
  open();
  REQUIRE(logged("it would lose `notes`"));
  // Releases 0.5 to 0.8 have added this table to a file that they could not migrate.
  execute("CREATE TABLE epoch (id BLOB NOT NULL, counter INTEGER NOT NULL); DROP TABLE notes");
  log.clear();
  open();
  CHECK_MESSAGE(is_current(), log);
  CHECK(content_hash() == before);
}

TEST_CASE_FIXTURE(test_file, "a migration that is killed at any write loses nothing") {
  make_old(2);
  const std::size_t before = content_hash();
  const std::string original = directory + "/original";
  fs::rename(path(), original);
  int kills = 0;
  for (bool killed = true; killed; kills += killed ? 1 : 0) {
    CAPTURE(kills);
    fs::copy_file(original, path(), fs::copy_options::overwrite_existing);
    tools::process child{[&] {
      kill_at_write(kills + 1);
      return open() ? 0 : 1;
    }};
    killed = child.exit_code() == -2;
    REQUIRE(sqlite_reader::open(path()).value()->verify());  // as a backup reads it
    open();
    REQUIRE(is_current());
    REQUIRE(content_hash() == before);
  }
  CHECK(kills > 20);
}

TEST_CASE_FIXTURE(test_file, "a full disk postpones the migration, and the store works") {
  std::uint64_t room = 0;
  bool is_known = false;
  SUBCASE("it is full beforehand") { room = 1'500'000, is_known = true; }
  SUBCASE("it fills up during the copy") { room = 500'000; }
  SUBCASE("it fills up during the commit") { room = 1'500'000; }
  tools::process child{[&] {
    if (!tools::mount_private_disk(directory, "size=8m")) return cannot_run;
    make_old(100);
    const std::size_t before = content_hash();
    if (is_known) fill_disk(room);
    else on_log = [&] { fill_disk(room); };
    auto file = open();
    on_log = [] {};
    std::puts(log.c_str());
    if (fs::space(directory).available + 50'000 < room) return 1;
    if (!set_all(*file, "new", 2, 1'000) || !set_all(*file, "new", 2, 10) ||
        !set_all(*file, "new", 2, 0) || file->shrink())
      return 2;
    file.reset();
    if (is_current() || !is_sound() || content_hash() != before) return 3;
    fs::remove(directory + "/ballast");
    open();
    return is_current() && content_hash() == before ? 0 : 4;
  }};
  const int code = child.exit_code();
  if (code == cannot_run) return skip_test("this user cannot mount a small disk");
  log = child.output();
  CHECK_MESSAGE(code == 0, log);
  CHECK(logged("was not migrated"));
  CHECK(logged(is_known ? "of free disk space" : "disk is full"));
}

TEST_CASE_FIXTURE(test_file, "a file that cannot be copied whole is served as it is") {
  make_old(20);
  SUBCASE("it has a foreign table") { execute("CREATE TABLE notes (text)"); }
  SUBCASE("a page is damaged") {
    std::fstream{path()}.seekp(-8L * 4'096, std::ios::end) << std::string(8UL * 4'096, '\xff');
  }
  CHECK(open()->read({"k1"})->value.size() == 10'000);
  CHECK_MESSAGE(logged("was not migrated"), log);
  CHECK_FALSE(is_current());
}

TEST_CASE_FIXTURE(test_file, "a long migration signals that the process is alive") {
  make_old(120);
  std::atomic<bool> signalled{false};
  const auto wait_for_signal = [&](bool, const std::string&) {
    const auto deadline = std::chrono::steady_clock::now() + 30s;
    while (!signalled && std::chrono::steady_clock::now() < deadline)
      std::this_thread::sleep_for(10ms);
  };
  CHECK(sqlite_file::open(path(), 0ms, {}, {wait_for_signal, [&] { signalled = true; }}));
  CHECK(signalled);
}

TEST_CASE_FIXTURE(test_file, "a node migrates its file before its tree starts") {
  make_old(1);
  coppice::node_options options;
  options.name = "site";
  options.data = path();
  bool pending = true;
  coppice::node site{options, [&](coppice::children&) { pending = may_need_migration(path()); }};
  REQUIRE(site.start());
  CHECK_FALSE(pending);
}

TEST_CASE_FIXTURE(test_file, "the file and its WAL shrink after deletions, and keep the rest") {
  make_old(1);
  auto file = open();
  REQUIRE(set_all(*file, "backlog", 50, mebibyte));
  REQUIRE(set_all(*file, "kept", 20, 50'000));
  REQUIRE(set_all(*file, "backlog", 50, 0));
  REQUIRE(bytes() > 100 * mebibyte);
  {
    const auto target = stage_backup(directory + "/copy.db", path()).value();
    const auto copy = sqlite_copy::start(*file, target->descriptor()).value();
    CHECK_FALSE(file->shrink());
  }
  CHECK(shrinks_below(*this, *file, 18 * mebibyte));
  CHECK(set_all(*file, "later", 1, 1));
  CHECK(file->read({"kept19"})->value == std::string(50'000, 'v'));
  file.reset();
  CHECK(is_sound());
}

TEST_CASE_FIXTURE(test_file, "a file that is almost all free pages is rebuilt in one step") {
  REQUIRE(set_all(*open(), "large", 3, 5'000));
  add_free_pages(270);
  auto file = open();
  REQUIRE(bytes() > 256 * mebibyte);
  file->shrink();
  CHECK(bytes() < mebibyte);
  CHECK(set_all(*file, "later", 1, 5'000'000));  // enough for a checkpoint
  CHECK(file->read({"large2"})->value == std::string(5'000, 'v'));
  file.reset();
  CHECK(is_current());
  CHECK(select("SELECT count(*) FROM records WHERE rowid < 0") == "4");
}

TEST_CASE_FIXTURE(test_file, "an idle store shrinks its file") {
  open();
  add_free_pages(60);
  const auto shrinks = [this] {
    const auto deadline = std::chrono::steady_clock::now() + 60s;
    while (fs::file_size(path()) > 17 * mebibyte && std::chrono::steady_clock::now() < deadline)
      std::this_thread::sleep_for(10ms);
    return fs::file_size(path()) <= 17 * mebibyte;
  };
  SUBCASE("in the store process") {
    const coppice::unique_fd stop{::eventfd(0, EFD_CLOEXEC)};
    server serving{open(), listen_at(socket_of(path())).value()};
    const std::jthread thread{[&] { static_cast<void>(serving.run(stop.get())); }};
    CHECK(shrinks());
    ::eventfd_write(stop.get(), 1);
  }
  SUBCASE("in a single process") {
    coppice::node_options options;
    options.name = "site";
    options.data = path();
    coppice::node site{options, [](coppice::children&) {}};
    REQUIRE(site.start());
    coppice::detail::durable_registry::of(coppice::detail::core_of(site.system())).open_store();
    CHECK(shrinks());
  }
}

TEST_CASE_FIXTURE(test_file, "the file shrinks on a full disk") {
  tools::process child{[&] {
    if (!tools::mount_private_disk(directory, "size=64m")) return cannot_run;
    auto file = open();
    for (int i = 0; i < 44; ++i)
      if (!set_all(*file, std::to_string(i) + '/', 1, mebibyte)) return 1;
    fill_disk(0);
    for (int i = 0; i < 36; ++i)
      if (!set_all(*file, std::to_string(i) + '/', 1, 0)) return 2;
    if (!shrinks_below(*this, *file, 40 * mebibyte)) return 3;
    file.reset();
    return is_sound() ? 0 : 4;
  }};
  const int code = child.exit_code();
  if (code == cannot_run) return skip_test("this user cannot mount a small disk");
  CHECK(code == 0);
}

TEST_CASE("shrinking leaves time for requests, and keeps pace with their deletions") {
  shrink_policy policy;
  const shrink_policy::clock::time_point start{1h};
  CHECK_FALSE(policy.next(32 * mebibyte, start));
  const auto first = policy.next(500 * mebibyte, start);
  REQUIRE(first);
  CHECK_FALSE(first->is_complete(mebibyte, 49ms));
  CHECK(first->is_complete(mebibyte, 50ms));
  CHECK(first->is_complete(32 * mebibyte, 0ms));

  policy.finished(480 * mebibyte, start, start + 20ms);
  CHECK_FALSE(policy.next(481 * mebibyte, start + 39ms));
  CHECK(policy.is_shrinking());
  CHECK(policy.next(490 * mebibyte, start + 39ms).value().required_bytes == 10 * mebibyte);
  CHECK(policy.next(480 * mebibyte, start + 40ms).value().is_complete(0, 5ms));

  policy.failed(start + 1s);
  CHECK_FALSE(policy.next(490 * mebibyte, start + 1'999ms));
  CHECK(policy.next(490 * mebibyte, start + 2s).value().max_bytes < mebibyte);
  CHECK_FALSE(policy.next(16 * mebibyte, start + 3s));
  CHECK_FALSE(policy.is_shrinking());

  CHECK_FALSE(policy.take_rebuild(2'000 * mebibyte, 65 * mebibyte, start));
  CHECK(policy.take_rebuild(2'000 * mebibyte, 64 * mebibyte, start));
  CHECK_FALSE(policy.take_rebuild(2'000 * mebibyte, 64 * mebibyte, start + 29s));

  CHECK_FALSE(policy.take_wal_truncation(32 * mebibyte, start));
  CHECK(policy.take_wal_truncation(33 * mebibyte, start));
  CHECK_FALSE(policy.take_wal_truncation(33 * mebibyte, start + 9s));
  CHECK(policy.take_wal_truncation(33 * mebibyte, start + 10s));
}

}  // namespace
}  // namespace store_layout
