// SPDX-License-Identifier: BSD-3-Clause
// A store file under I/O errors, lost files and slow backups, and the recovery from each.
#include <coppice/runtime/store/sqlite/copy_private.hpp>
#include <coppice/runtime/store/sqlite/replacement_private.hpp>
#include <coppice/runtime/store/sqlite/snapshot_private.hpp>
#include <coppice/runtime/store/sqlite/watch_private.hpp>

#include <doctest/doctest.h>

#include <sys/resource.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <filesystem>
#include <thread>

#include "process.hpp"
#include "skip.hpp"
#include "tools.hpp"

namespace store_faults {
namespace {

using namespace std::chrono_literals;
using namespace coppice::store;
using tools::contains;
namespace fs = std::filesystem;

std::unique_ptr<sqlite_file> open_store(const std::string& path) {
  return sqlite_file::open(path, 0ms).value();
}
coppice::result<std::vector<written>> insert(sqlite_file& file, const std::string& key,
                                             std::size_t bytes = 1) {
  const change one{key, 0, std::string(bytes, 'v')};
  return file.write({&one, 1});
}
bool holds(const std::string& path, const std::string& key) {
  return open_store(path)->read({key})->version != 0;
}

/// Makes one of SQLite's reads fail with EIO.
struct failing_read {
  static inline int countdown = 0;
  explicit failing_read(int nth) {
    countdown = nth;
    install(reinterpret_cast<sqlite3_syscall_ptr>(&read));
  }
  ~failing_read() { install(nullptr); }
  static ssize_t read(int descriptor, void* into, std::size_t size, off_t offset) {
    if (--countdown != 0) return ::pread(descriptor, into, size, offset);
    errno = EIO;
    return -1;
  }
  static void install(sqlite3_syscall_ptr call) {
    sqlite3_vfs* const vfs = sqlite3_vfs_find(nullptr);
    for (const char* name : {"pread", "pread64"}) vfs->xSetSystemCall(vfs, name, call);
  }
};

/// Makes all of SQLite's writes fail.
struct full_disk {
  static inline int cause = 0;
  explicit full_disk(int with = ENOSPC) {
    cause = with;
    install(reinterpret_cast<sqlite3_syscall_ptr>(&write));
  }
  ~full_disk() { install(nullptr); }
  static ssize_t write(int, const void*, std::size_t, off_t) {
    errno = cause;
    return -1;
  }
  static void install(sqlite3_syscall_ptr call) {
    sqlite3_vfs* const vfs = sqlite3_vfs_find(nullptr);
    for (const char* name : {"pwrite", "pwrite64"}) vfs->xSetSystemCall(vfs, name, call);
  }
};

/// Leaves a commit of "a" in the WAL, as a killed store does.
void commit_and_crash(const std::string& path) {
  tools::process child{[&]() -> int {
    const auto file = open_store(path);
    REQUIRE(file->serve_backups());
    ::_exit(insert(*file, "a") ? 0 : 1);
  }};
  REQUIRE(child.exit_code() == 0);
}

}  // namespace

TEST_CASE("a read error withholds one acknowledgement and loses nothing") {
  for (const int nth : {1, 2, 3}) {
    const tools::folder f;
    const std::string db = f.path + "/s.db";
    auto file = open_store(db);
    REQUIRE(insert(*file, "before"));
    {
      const failing_read fault{nth};
      const auto withheld = insert(*file, "during");
      REQUIRE_FALSE(withheld);
      CHECK(contains(withheld.error().message(), "was unreadable"));
    }
    CHECK_FALSE(fs::exists(db + "-wal.orphaned"));
    CHECK(insert(*file, "after"));
    file.reset();
    CHECK(holds(db, "before"));
    CHECK(holds(db, "after"));
  }
}

TEST_CASE("a store with an orphaned WAL is neither opened nor backed up") {
  const tools::folder f;
  const std::string db = f.path + "/s.db", copy = f.path + "/copy.db";
  {
    const auto file = open_store(db);
    REQUIRE(insert(*file, "a"));
    fs::copy_file(db, copy);
    fs::rename(copy, db);
    REQUIRE_FALSE(insert(*file, "b"));
  }
  REQUIRE_FALSE(sqlite_file::open(db, 0ms));
  const auto refused = tools::coppice({"store", "backup", copy, "--data", db});
  CHECK(refused.code == 1);
  CHECK(contains(refused.err, db + "-wal.orphaned"));
  SUBCASE("until the WAL is renamed back") { fs::rename(db + "-wal.orphaned", db + "-wal"); }
  SUBCASE("until a backup is restored") {
    REQUIRE(insert(*open_store(copy), "a"));
    CHECK(tools::coppice({"store", "restore", copy, "--data", db}).code == 0);
  }
  CHECK(holds(db, "a"));
}

TEST_CASE("a killed store keeps its identity only if it keeps its commits") {
  const tools::folder f;
  const std::string db = f.path + "/s.db", id = open_store(db)->id();
  bool deleted = true, noticed = false;
  SUBCASE("the WAL stays") { deleted = false; }
  SUBCASE("the WAL is deleted and merged") { noticed = true; }
  SUBCASE("the WAL is deleted just before the kill") {}
  tools::process child{[&]() -> int {
    const auto file = open_store(db);
    REQUIRE(file->serve_backups());
    if (!insert(*file, "a")) return 1;
    if (deleted) fs::remove(db + "-wal");
    ::_exit(noticed && insert(*file, "b") ? 1 : 0);
  }};
  REQUIRE(child.exit_code() == 0);
  const bool complete = !deleted || noticed;
  const std::string new_id = open_store(db)->id();
  CHECK((new_id == id) == complete);
  CHECK(holds(db, "a") == complete);
  CHECK(open_store(db)->id() == new_id);
}

TEST_CASE("a killed store that has lost its WAL is neither backed up nor restored from") {
  const tools::folder f;
  const std::string db = f.path + "/s.db", copy = f.path + "/copy.db";
  commit_and_crash(db);
  fs::rename(db + "-wal", f.path + "/saved-wal");
  for (const auto& refused : {tools::coppice({"store", "backup", copy, "--data", db}),
                              tools::coppice({"store", "restore", db, "--data", copy})}) {
    CHECK(refused.code > 0);
    CHECK(contains(refused.err, "its WAL is missing"));
  }
  CHECK_FALSE(fs::exists(copy));
  bool complete = true;
  SUBCASE("until the WAL is put back") { fs::rename(f.path + "/saved-wal", db + "-wal"); }
  SUBCASE("until the loss is accepted") { complete = !fs::remove(db + "-backup-socket"); }
  REQUIRE(tools::coppice({"store", "backup", copy, "--data", db}).code == 0);
  CHECK(holds(copy, "a") == complete);
}

TEST_CASE("only a successful restore clears the sign of a lost WAL") {
  const tools::folder f;
  const std::string db = f.path + "/s.db", copy = f.path + "/copy.db";
  open_store(copy);
  commit_and_crash(db);
  fs::remove(db + "-wal");
  REQUIRE(sqlite_replacement::begin(db, copy));  // and is abandoned
  CHECK(has_lost_wal(db));
  REQUIRE(tools::coppice({"store", "restore", copy, "--data", db}).code == 0);
  CHECK_FALSE(has_lost_wal(db));
}

TEST_CASE("a backup finishes while commits are retried on a full disk") {
  const tools::folder f;
  const auto file = open_store(f.path + "/s.db");
  REQUIRE(insert(*file, "large", 5'000'000));
  const auto target = coppice::staged_file::create(f.path + "/copy.db").value();
  const auto copy = sqlite_copy::start(*file, target->descriptor()).value();
  int steps = 0;
  for (; steps < 100 && copy->step().value(); ++steps) {
    const full_disk fault;
    const auto refused = insert(*file, "a");
    REQUIRE_FALSE(refused);
    CHECK(refused.error().code() == coppice::errc::limit);
  }
  CHECK(steps < 100);
  CHECK(verify_store_file(target->descriptor(), "the copy"));
  CHECK(insert(*file, "a"));
}

TEST_CASE("the advised command saves a store whose directory was deleted") {
  const tools::folder f;
  const std::string db = f.path + "/data/s.db";
  fs::create_directory(f.path + "/data");
  auto file = open_store(db);
  REQUIRE(file->serve_backups());
  REQUIRE(insert(*file, "a"));
  fs::remove_all(f.path + "/data");
  std::string advice = insert(*file, "b").error().message();
  REQUIRE(contains(advice, "`cp "));
  advice.erase(0, advice.find('`') + 1);
  const std::string command = "cd '" + f.path + "' && " + advice.substr(0, advice.find('`'));
  REQUIRE(std::system(command.c_str()) == 0);  // NOLINT(concurrency-mt-unsafe): the only caller
  file.reset();
  CHECK(tools::coppice({"store", "restore", f.path + "/rescued.db", "--data", db}).code == 0);
  CHECK(holds(db, "a"));
}

TEST_CASE("a store commits while a write to its backup is stalled") {
  const tools::folder f;
  tools::process child{[&]() -> int {
    const auto file = open_store(f.path + "/s.db");
    if (!insert(*file, "large", 5'000'000)) return 1;
    const auto target = coppice::staged_file::create(f.path + "/copy.db").value();
    const auto copy = sqlite_copy::start(*file, target->descriptor()).value();
    // The first write exceeds the file size limit, and the handler never returns.
    static std::atomic<bool> stalled{false};
    static_cast<void>(std::signal(SIGXFSZ, [](int) {
      stalled = true;
      for (;;) ::pause();
    }));
    rlimit usual{};
    ::getrlimit(RLIMIT_FSIZE, &usual);
    const rlimit nothing{0, usual.rlim_max};
    ::setrlimit(RLIMIT_FSIZE, &nothing);
    ::alarm(60);
    std::thread{[&] {
      while (copy->step().value()) continue;
    }}.detach();
    while (!stalled) std::this_thread::sleep_for(1ms);
    ::setrlimit(RLIMIT_FSIZE, &usual);
    ::_exit(insert(*file, "a") ? 0 : 1);
  }};
  CHECK(child.exit_code() == 0);
}

TEST_CASE("a backup includes changes to pages that it has copied, up to a limit") {
  const tools::folder f;
  const auto file = open_store(f.path + "/s.db");
  std::size_t megabytes = 8;
  SUBCASE("within the limit") {}
  SUBCASE("beyond the limit") { megabytes = 72; }
  const std::uint64_t version = insert(*file, "a", megabytes << 20)->front().version;
  const auto target = coppice::staged_file::create(f.path + "/copy.db").value();
  const auto copy = sqlite_copy::start(*file, target->descriptor()).value();
  for (std::size_t i = 1; i < megabytes; ++i) REQUIRE(copy->step().value());
  const change rewrite{"a", version, std::string(megabytes << 20, 'w')};
  REQUIRE(file->write({&rewrite, 1}));
  if (megabytes == 72) {
    const auto failed = copy->step();
    REQUIRE_FALSE(failed);
    CHECK(contains(failed.error().message(), "the destination is too slow"));
    CHECK(insert(*file, "b"));
    return;
  }
  while (copy->step().value()) continue;
  CHECK(verify_store_file(target->descriptor(), "the copy"));
  REQUIRE(target->publish());
  CHECK((open_store(target->path())->read({"a"})->value == rewrite.value));
}

TEST_CASE("root restores into a missing directory for the store's user") {
  const tools::folder f;
  const std::string db = f.path + "/a/b/s.db", copy = f.path + "/copy.db";
  open_store(copy);
  if (::geteuid() != 0 || ::chown(copy.c_str(), 1'001, 1'001) != 0) return skip_test("needs root");
  uid_t owner = 1'001;
  SUBCASE("the backup's owner") {}
  SUBCASE("the ancestor's owner") {
    owner = 1'002;
    REQUIRE(::chown(f.path.c_str(), owner, owner) == 0);
  }
  const auto restored = tools::coppice({"store", "restore", copy, "--data", db});
  CHECK(contains(restored.out, "belong to uid " + std::to_string(owner)));
  for (const std::string& path : {f.path + "/a", f.path + "/a/b", db}) {
    struct stat status {};
    REQUIRE(::stat(path.c_str(), &status) == 0);
    CHECK(status.st_uid == owner);
  }
}

TEST_CASE("an exhausted quota counts as a full disk, and an I/O error does not") {
  const tools::folder f;
  const auto file = open_store(f.path + "/s.db");
  for (const int cause : {EDQUOT, EIO}) {
    const full_disk fault{cause};
    CHECK((insert(*file, "a").error().code() == coppice::errc::limit) == (cause == EDQUOT));
  }
  CHECK(insert(*file, "a"));
}

}  // namespace store_faults
