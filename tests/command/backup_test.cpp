// SPDX-License-Identifier: BSD-3-Clause
// `coppice store backup` and `restore` on store files. Servers are in tests/engines.
#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/single/detail/lease.hpp>
#include <coppice/runtime/store/sqlite/backup_socket_private.hpp>
#include <coppice/runtime/store/sqlite/connection_private.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <doctest/doctest.h>

#include <sys/resource.h>

#include <filesystem>
#include <fstream>
#include <iostream>
#include <map>

#include "folders.hpp"
#include "private_disk.hpp"
#include "process.hpp"
#include "skip.hpp"
#include "tools.hpp"

using namespace std::chrono_literals;
using namespace coppice::store;
using coppice::detail::lease_record;
using tools::contains;
namespace fs = std::filesystem;

namespace {

constexpr uid_t service_user = 65'534;

void set(sqlite_file& file, const std::string& key, const std::string& value) {
  const change one{key, file.read({key})->version, value};
  REQUIRE(file.write({&one, 1}));
}
std::unique_ptr<sqlite_file> open_store(const std::string& path) {
  return sqlite_file::open(path, 0ms).value();
}
std::string value_of(const std::string& path, const std::string& key = "k") {
  return open_store(path)->read({key})->value;
}
/// Leaves the commit in the WAL, as a killed process does.
void set_and_crash(const std::string& path, const std::string& value) {
  tools::process child{[&]() -> int {
    const auto file = open_store(path);
    set(*file, "k", value);
    ::_exit(0);
  }};
  REQUIRE(child.exit_code() == 0);
  REQUIRE(fs::file_size(path + "-wal") > 0);
}
void set_counter(const std::string& path, std::uint64_t counter) {
  sqlite3* raw = nullptr;
  sqlite3_open(path.c_str(), &raw);
  const sqlite_connection db{raw};
  REQUIRE(run_sql(raw, "UPDATE store SET version = " + std::to_string(counter)) == SQLITE_OK);
}
void set_lease(const std::string& path, const std::string& key, std::uint64_t term) {
  std::vector<std::byte> bytes;
  coppice::detail::writer to{bytes};
  encode(to, lease_record{"alpha#1", term, 5'000});
  set(*open_store(path), key, {reinterpret_cast<const char*>(bytes.data()), bytes.size()});
}
lease_record lease_of(const std::string& path, const std::string& key) {
  const std::string bytes = value_of(path, key);
  coppice::detail::reader from{std::as_bytes(std::span{bytes}), 1'000};
  lease_record lease;
  REQUIRE(decode(from, lease));
  return lease;
}
/// The hash of each regular file.
std::map<std::string, std::size_t> files_in(const std::string& directory) {
  std::map<std::string, std::size_t> files;
  for (const auto& entry : fs::directory_iterator{directory}) {
    if (!entry.is_regular_file()) continue;
    std::ostringstream bytes;
    bytes << std::ifstream{entry.path()}.rdbuf();
    files[entry.path()] = std::hash<std::string>{}(bytes.str());
  }
  return files;
}
struct stat status_of(const std::string& path) {
  struct stat status {};
  REQUIRE(::stat(path.c_str(), &status) == 0);
  return status;
}

/// A store in which "k" is "new", and a backup in another directory in which it is "old".
struct backed_up {
  backed_up() {
    fs::create_directory(backups);
    set(*open_store(db), "k", "old");
    set(*open_store(db), "large", std::string(200'000, 'x'));
    REQUIRE(run("backup", copy).code == 0);
    set(*open_store(db), "k", "new");
  }
  tools::said run(const char* verb, const std::string& path) const {
    return tools::coppice({"store", verb, path, "--data", db});
  }
  /// Runs `coppice store ...` in a child process, after `prepare`.
  tools::process spawn(std::vector<std::string> arguments,
                       const std::function<bool()>& prepare = {}) const {
    arguments.insert(arguments.begin(), "store");
    arguments.insert(arguments.end(), {"--data", db});
    return tools::process{[&] {
      return !prepare || prepare() ? tools::coppice(arguments, {std::cout, std::cerr}) : 77;
    }};
  }

  const tools::folder here;
  const std::string db = here.path + "/shop.db", backups = here.path + "/backups",
                    copy = backups + "/copy.db", next = backups + "/next.db";
};

}  // namespace

TEST_CASE_FIXTURE(backed_up, "the old store's WAL is not applied to a restored store") {
  set_and_crash(db, "newest");
  SUBCASE("the old file is there") {}
  SUBCASE("the old file was deleted") { fs::remove(db); }
  SUBCASE("the old file was emptied") { fs::resize_file(db, 0); }
  CHECK(run("restore", copy).code == 0);
  CHECK(value_of(db) == "old");
}

TEST_CASE_FIXTURE(backed_up,
                  "a store that the node's --data overrides is not backed up or restored") {
  const std::string config = here.path + "/cluster.toml";
  const auto code_with = [&](const std::string& data, const char* verb, const std::string& path) {
    std::ofstream{config} << "[cluster]\nname = 'shop'\n[tls]\ninsecure = true\n"
                          << "[[node]]\nname = 'alpha'\naddress = 'unix:" << here.path
                          << "/alpha'\n"
                          << "program = 'shop'\narguments = ['--data', '" << data << "']\n";
    return tools::coppice({"store", verb, path, "--config", config}).code;
  };
  CHECK(code_with(here.path + "/other.db", "backup", next) != 0);
  CHECK(code_with(here.path + "/other.db", "restore", copy) != 0);
  CHECK(value_of(db) == "new");
  CHECK(code_with(db, "restore", copy) == 0);
  CHECK(value_of(db) == "old");
}

TEST_CASE_FIXTURE(backed_up, "each restore keeps the replaced store with its last commits") {
  set_and_crash(db, "newest");
  const std::string first = run("restore", copy).out;
  CHECK(run("restore", copy).code == 0);
  const std::size_t kept = first.find('\n') + 1;
  CHECK(value_of(first.substr(kept, first.rfind(':') - kept)) == "newest");
}

TEST_CASE_FIXTURE(backed_up, "a restore reads its source's WAL and does not modify the source") {
  set_and_crash(copy, "in the WAL");
  const auto before = files_in(backups);
  CHECK(run("restore", copy).err == "");
  CHECK(value_of(db) == "in the WAL");
  CHECK(files_in(backups) == before);
}

TEST_CASE_FIXTURE(backed_up, "backup and restore refuse a damaged file") {
  const auto zero_page = [&](std::streamoff page) {
    std::fstream{copy}.seekp((page - 1) * 4'096) << std::string(4'096, '\0');
  };
  SUBCASE("the root page") { zero_page(3); }
  SUBCASE("the index") { zero_page(6); }
  SUBCASE("an overflow page") { zero_page(20); }
  SUBCASE("truncated") { fs::resize_file(copy, fs::file_size(copy) - 1); }
  const auto before = files_in(here.path);
  const auto restored = run("restore", copy);
  CHECK(restored.code == 2);
  CHECK(contains(restored.err, copy + ": is damaged"));
  CHECK(files_in(here.path) == before);
  fs::rename(copy, db);
  CHECK(run("backup", next).code == 1);
  CHECK(files_in(backups).empty());
}

TEST_CASE_FIXTURE(backed_up, "a store process that is slow to open its file responds to `up`") {
  const auto locked = open_store(db);
  set(*locked, "larger", std::string(5'000'000, 'x'));
  const coppice::unique_fd listening{listen_at(socket_of(db)).value()}, probe{dial(socket_of(db))};
  const auto serving = spawn({"serve", "--listening", std::to_string(listening.get())});
  pollfd closed{probe.get(), POLLIN, 0};
  REQUIRE(::poll(&closed, 1, 60'000) == 1);
  CHECK((closed.revents & POLLHUP) != 0);
}

TEST_CASE_FIXTURE(backed_up, "a backup of a running store notices damage") {
  std::fstream{db}.seekp(20L * 4'096) << std::string(4'096, '\0');
  auto serving = spawn({"serve"});
  REQUIRE(serving.printed("durable actors keep"));
  CHECK(contains(run("backup", next).err, db + ": is damaged"));
  CHECK_FALSE(fs::exists(next));
}

TEST_CASE_FIXTURE(backed_up, "a backup or restore that fails or is killed halfway leaves no file") {
  bool killed = false;
  SUBCASE("a write fails") {}
  SUBCASE("the process is killed") { killed = true; }
  const auto limit_file_size = [&] {
    ::signal(SIGXFSZ, killed ? +[](int) { ::raise(SIGKILL); } : SIG_IGN);
    const rlimit limit{100'000, 100'000};
    return ::setrlimit(RLIMIT_FSIZE, &limit) == 0;
  };
  CHECK(spawn({"backup", next}, limit_file_size).exit_code() == (killed ? -2 : 1));
  CHECK(spawn({"restore", copy}, limit_file_size).exit_code() == (killed ? -2 : 1));
  CHECK(value_of(db) == "new");
  for (const std::string& directory : {backups, here.path})
    for (const auto& file : files_in(directory))
      CHECK((file.first == db || file.first == copy ||
             (killed && contains(file.first, "/.coppice-partial-"))));
}

TEST_CASE_FIXTURE(backed_up, "a backup reaches a directory that the store process cannot see") {
  auto serving = spawn({"serve"}, [&] { return tools::mount_private_disk(backups); });
  if (!serving.printed("durable actors keep") && serving.exit_code() == 77)
    return skip_test("mount namespaces are not available");
  const std::size_t files = files_in(here.path).size();
  CHECK(run("backup", next).err == "");
  CHECK(value_of(next) == "new");
  CHECK(files_in(here.path).size() == files);
}

TEST_CASE_FIXTURE(backed_up, "a symlinked store keeps its place and its mode") {
  const std::string real = backups + "/real.db";
  fs::rename(db, real);
  fs::create_symlink("backups/real.db", db);
  ::chmod(real.c_str(), 0640);
  REQUIRE(run("backup", next).code == 0);
  SUBCASE("the target exists") { ::chmod(next.c_str(), 0444); }
  mode_t expected = 0640;
  SUBCASE("the target was deleted") {
    fs::remove(real);
    expected = 0600;
  }
  REQUIRE(run("restore", next).code == 0);
  CHECK(fs::is_symlink(db));
  CHECK((status_of(real).st_mode & 0777) == expected);
}

TEST_CASE_FIXTURE(backed_up, "root's restore keeps the owner, and missing permissions are named") {
  if (::geteuid() != 0 || ::chown(here.path.c_str(), service_user, service_user) != 0)
    return skip_test("needs root");
  ::chmod(db.c_str(), 0600);
  for (const std::vector<std::string>& arguments :
       {std::vector<std::string>{"serve"}, {"backup", here.path + "/b.db"}, {"restore", copy}}) {
    auto denied = spawn(arguments, [] { return ::setuid(service_user) == 0; });
    CHECK(denied.exit_code() > 0);
    CHECK(contains(denied.output(), "Permission denied"));
  }
  REQUIRE(::chown(db.c_str(), service_user, service_user) == 0);
  REQUIRE(run("backup", next).code == 0);
  SUBCASE("the store exists") {}
  SUBCASE("the store was deleted") { fs::remove(db); }
  REQUIRE(run("restore", next).code == 0);
  for (const std::string& path : {db, next}) {
    CHECK(status_of(path).st_uid == service_user);
    CHECK(status_of(path).st_gid == service_user);
    CHECK((status_of(path).st_mode & 0777) == 0600);
  }
}

TEST_CASE_FIXTURE(backed_up, "a restore gives a new identity, and numbers and terms keep rising") {
  const std::uint64_t future = 2 * microseconds_now();
  set_lease(copy, "c/both", 3);
  set_lease(db, "c/both", future + 9);
  set_lease(copy, "c/backup-only", 1);
  set_lease(db, "c/store-only", 4);
  const std::string old_id = open_store(db)->id(), backup_id = open_store(copy)->id();
  SUBCASE("the clock is behind the backup") { set_counter(copy, future); }
  SUBCASE("the clock is behind the replaced store") { set_counter(db, future); }
  REQUIRE(run("restore", copy).code == 0);
  CHECK(open_store(db)->id() != old_id);
  CHECK(open_store(db)->id() != backup_id);
  const std::uint64_t first = open_store(db)->take_number().value();
  CHECK(first > future);
  CHECK(open_store(db)->take_number().value() > first + 1);  // request ids need the gap
  CHECK(lease_of(db, "c/both").holder.empty());
  CHECK(lease_of(db, "c/both").term >= future + 9);
  CHECK(lease_of(db, "c/backup-only").term >= future);
  CHECK(lease_of(db, "c/store-only").term >= future);
}

TEST_CASE_FIXTURE(backed_up, "a restored tombstone's age counts from the restore") {
  set(*open_store(copy), "s/pages/a", "\x03 erased");
  set_counter(copy, 2 * microseconds_now());
  const std::uint64_t before = microseconds_now();
  REQUIRE(run("restore", copy).code == 0);
  const auto file = open_store(db);
  file->sweep();
  CHECK(file->read({"s/pages/a"})->version >= before);
  CHECK(file->read({"s/pages/a"})->version <= microseconds_now());
}

TEST_CASE_FIXTURE(backed_up, "files written by earlier releases can be restored") {
  for (const std::string name : {"store-1.db", "store-2.db"}) {
    CHECK(run("restore", source_path("tests/store/golden/" + name)).err == "");
    CHECK_FALSE(value_of(db, "s/accounts/a").empty());
  }
}

TEST_CASE_FIXTURE(backed_up, "progress is shown on a terminal only") {
  auto piped = spawn({"backup", next});
  CHECK(piped.exit_code() == 0);
  CHECK(piped.output() == next + ": a copy of " + db + '\n');
  const coppice::unique_fd screen{::posix_openpt(O_RDWR | O_NOCTTY)};
  if (!screen || ::unlockpt(screen.get()) != 0) return skip_test("no pseudo-terminals");
  const auto use_terminal = [&] {
    return ::dup2(::open(::ptsname(screen.get()), O_WRONLY), STDERR_FILENO) >= 0;
  };
  REQUIRE(spawn({"restore", copy}, use_terminal).exit_code() == 0);
  std::string shown;
  for (char c = 0; ::read(screen.get(), &c, 1) == 1;) shown += c;
  CHECK(contains(shown, "copied 2 of 2 records"));
}
