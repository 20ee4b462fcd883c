// SPDX-License-Identifier: BSD-3-Clause
// The engines mean the same, and a file keeps what it has been given.
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/store/batcher_private.hpp>
#include <coppice/runtime/store/sqlite/copy_private.hpp>
#include <coppice/runtime/store/sqlite/snapshot_private.hpp>

#include <doctest/doctest.h>

#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <string>
#include <thread>

#include "private_disk.hpp"
#include "process.hpp"
#include "skip.hpp"
#include "store_model.hpp"

using namespace std::chrono_literals;
using namespace coppice::store;
namespace fs = std::filesystem;

namespace {

struct folder {
  fs::path path;
  folder() {
    std::string name = fs::temp_directory_path() / "store-XXXXXX";
    path = ::mkdtemp(name.data());
  }
  ~folder() { fs::remove_all(path); }
  std::string file(const char* name = "a.db") const { return path / name; }
};

std::unique_ptr<sqlite_file> opened(const std::string& path) {
  auto file = sqlite_file::open(path, 0ms);
  REQUIRE_MESSAGE(file, (file ? "" : file.error().message()));
  return std::move(*file);
}
std::string refusal(const std::string& path) {
  const auto file = sqlite_file::open(path, 0ms);
  REQUIRE_FALSE(file);
  return file.error().why()->what;
}
change put(std::string key, std::uint64_t seen, std::string value) {
  return {std::move(key), seen, std::move(value)};
}
coppice::result<std::vector<written>> insert(sqlite_file& file, const std::string& key,
                                             std::size_t bytes = 1) {
  const change one = put(key, 0, std::string(bytes, 'v'));
  return file.write({&one, 1});
}
void back_up(sqlite_file& file, const std::string& path) {
  const auto target = stage_backup(path, file.path()).value();
  const auto copy = sqlite_copy::start(file, target->descriptor()).value();
  while (copy->step().value()) continue;
  REQUIRE(target->publish());
}
void check_refuses_requests(sqlite_file& file, const std::string& reason) {
  const auto refused = insert(file, "refused");
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code() == coppice::errc::unreachable);
  CHECK_MESSAGE(refused.error().why()->what.find(reason) != std::string::npos,
                refused.error().message());
  CHECK_FALSE(file.read({"a"}));
  CHECK_FALSE(file.take_number());
}

}  // namespace

TEST_CASE("a file answers as a table does, over its being closed and opened") {
  const folder here;
  answers_as_a_table([&] { return opened(here.file()); }, 3'000);
}

TEST_CASE("SQLite expires tombstones, and no other value that starts with byte 3") {
  const folder here;
  auto file = opened(here.file());
  expires_only_tombstones(file, [&] {
    file.reset();
    const std::string age = "sqlite3 '" + here.file() + "' 'UPDATE records SET version = 1'";
    REQUIRE(std::system(age.c_str()) == 0);  // NOLINT(concurrency-mt-unsafe): one thread
    file = opened(here.file());
  });
}

TEST_CASE("SQLite counts a tombstone's age from its commit, not from when the file was opened") {
  const folder here;
  const auto file = opened(here.file());
  const change state = put("s/pages/home", 0, "\x02 state");
  const change erased = put(state.key, file->write({&state, 1})->front().version, "\x03 erased");
  const std::uint64_t before_commit = microseconds_now();
  CHECK(file->write({&erased, 1})->front().version >= before_commit);
}

TEST_CASE("a change that is refused leaves no trace, and stops no other") {
  const folder here;
  const auto file = opened(here.file());
  const change all[] = {put("a", 0, "1"), put("b", 9, "2"), put("c", 0, "3"), put("a", 0, "4")};
  const auto done = file->write(all);
  REQUIRE(done);
  CHECK((*done)[0].version > 0);
  CHECK((*done)[1].version == 0);
  CHECK((*done)[2].version == (*done)[0].version + 1);
  CHECK((*done)[3].version == 0);
  CHECK(file->read({"a"})->value == "1");
  CHECK(file->read({"b"})->version == 0);
}

TEST_CASE("a version is given out once, also when the process was killed") {
  const folder here;
  tools::process child{[&] {
    const auto file = sqlite_file::open(here.file(), 0ms);
    const change c = put("a", 0, "1");
    if (!file || !(*file)->write({&c, 1})) return 1;
    ::kill(::getpid(), SIGKILL);
    return 0;
  }};
  CHECK(child.exit_code() == -2);
  const auto file = opened(here.file());
  const std::uint64_t before = file->read({"a"})->version;
  const change gone = put("a", before, ""), again = put("a", 0, "2");
  const std::uint64_t next = file->write({&gone, 1})->front().version;
  REQUIRE(next > before);
  CHECK(file->write({&again, 1})->front().version > next);
}

TEST_CASE("a backup that is put back gives out no version again") {
  const folder here;
  const change first = put("a", 0, "1");
  std::uint64_t seen = 0;
  {
    const auto file = opened(here.file());
    REQUIRE(file->write({&first, 1})->front().version > 0);
    back_up(*file, here.file("copy"));
    const change later = put("a", file->read({"a"})->version, "2");
    seen = file->write({&later, 1})->front().version;
  }
  const auto file = opened(here.file("copy"));
  CHECK(file->read({"a"})->value == "1");
  // Whoever knows the record as it was in the lost file.
  const change stale = put("a", seen, "3");
  CHECK(file->write({&stale, 1})->front().version == 0);
  const change next = put("a", file->read({"a"})->version, "4");
  CHECK(file->write({&next, 1})->front().version > seen);
  const auto there = stage_backup(here.file(), file->path());
  REQUIRE_FALSE(there);
  CHECK(there.error().why()->what.find("already exists") != std::string::npos);
}

TEST_CASE("a file that is in use, or is none of ours, is refused and left as it is") {
  const folder here;
  const auto text_of = [](const std::string& path) {
    std::ifstream in{path, std::ios::binary};
    return std::string{std::istreambuf_iterator<char>{in}, {}};
  };
  SUBCASE("another process has it") {
    int ready[2], over[2];
    REQUIRE(::pipe(ready) == 0);
    REQUIRE(::pipe(over) == 0);
    const pid_t other = ::fork();
    if (other == 0) {
      const auto file = sqlite_file::open(here.file(), 0ms);
      char c = file ? 'y' : 'n';
      (void)!::write(ready[1], &c, 1);
      (void)!::read(over[0], &c, 1);
      ::_exit(0);
    }
    char c = 0;
    REQUIRE(::read(ready[0], &c, 1) == 1);
    REQUIRE(c == 'y');
    CHECK(refusal(here.file()).find("is in use by another process") != std::string::npos);
    SUBCASE("it is killed, and its file is free") { ::kill(other, SIGKILL); }
    SUBCASE("it ends, and a second one that waits gets it") {
      REQUIRE(::write(over[1], &c, 1) == 1);
    }
    CHECK(sqlite_file::open(here.file(), 5s));
    ::waitpid(other, nullptr, 0);
    for (const int fd : {ready[0], ready[1], over[0], over[1]}) ::close(fd);
  }
  SUBCASE("a text") {
    std::ofstream{here.file()} << std::string(5'000, 'x');
    CHECK(refusal(here.file()).find("is damaged or is not a store") != std::string::npos);
    CHECK(text_of(here.file()) == std::string(5'000, 'x'));
  }
  SUBCASE("a newer format") {
    opened(here.file());
    const std::string newer = "sqlite3 '" + here.file() + "' 'PRAGMA user_version = 3'";
    REQUIRE(std::system(newer.c_str()) == 0);
    CHECK(refusal(here.file()).find("has format 3, and this build knows 2") != std::string::npos);
  }
  SUBCASE("another program's database") {
    const std::string make = "sqlite3 '" + here.file() + "' 'CREATE TABLE t (a)'";
    REQUIRE(std::system(make.c_str()) == 0);
    CHECK(refusal(here.file()).find("another program's database") != std::string::npos);
  }
  SUBCASE("a folder that is not there") {
    CHECK(refusal(here.file("no/a.db")).find("cannot be opened as a store") != std::string::npos);
  }
}

TEST_CASE(
    "a full disk refuses what is written, keeps what is there, and goes on when there is room") {
  const folder here;
  tools::process child{[&] {
    const auto fail = [](const char* what) {
      std::puts(what);
      return 1;
    };
    if (!tools::mount_private_disk(here.path, "size=1m")) return 77;
    std::ofstream{here.file("ballast")} << std::string(600'000, 'x');
    auto file = sqlite_file::open(here.file(), 0ms);
    if (!file) return fail("not opened");
    std::vector<std::string> written;
    const auto write = [&](const std::string& key) {
      const change c = put(key, 0, std::string(20'000, 'y'));
      return (*file)->write({&c, 1});
    };
    for (int i = 100; i < 200; ++i) {
      const auto done = write(std::to_string(i));
      if (!done && done.error().code() != coppice::errc::limit) return fail("another error");
      if (!done) break;
      written.push_back(std::to_string(i));
    }
    if (written.empty() || written.size() == 100) return fail("it was not full");
    if ((*file)->read({written.front()})->value.size() != 20'000) return fail("no reads");
    fs::remove(here.file("ballast"));
    if (!write("199")) return fail("it does not go on");
    file->reset();
    file = sqlite_file::open(here.file(), 0ms);
    written.push_back("199");
    for (const std::string& key : written)
      if (!file || (*file)->read({key})->value.size() != 20'000) return fail("something is lost");
    return 0;
  }};
  const int code = child.exit_code();
  if (code == 77) return skip_test("this user cannot mount a small disk");
  CHECK(code == 0);
  CHECK(child.output() == "");
}

TEST_CASE("a store file that is deleted, renamed or replaced stops acknowledging") {
  const folder here;
  const std::string path = here.file("data/a.db"), other = here.file("other.db");
  fs::create_directory(here.file("data"));
  auto file = opened(path);
  back_up(*file, other);
  REQUIRE(insert(*file, "a"));
  const auto survives_in = [&](const std::string& name) {
    file.reset();
    return opened(name)->read({"a"})->value == "v";
  };
  const auto accept_loss = [&] {
    file.reset();
    CHECK(refusal(path).find("a.db-wal.orphaned to accept the loss") != std::string::npos);
    fs::remove(path + "-wal.orphaned");
  };
  SUBCASE("a deleted directory can still be backed up") {
    fs::remove_all(here.file("data"));
    check_refuses_requests(*file, "a.db was deleted or renamed");
    back_up(*file, here.file("rescued.db"));
    CHECK(survives_in(here.file("rescued.db")));
  }
  SUBCASE("reads notice without a write") {
    fs::remove(path);
    const auto deadline = std::chrono::steady_clock::now() + 30s;
    while (file->read({"a"}) && std::chrono::steady_clock::now() < deadline)
      std::this_thread::yield();
    CHECK_FALSE(file->read({"a"}));
  }
  SUBCASE("a deleted WAL loses no commit") {
    fs::remove(path + "-wal");
    check_refuses_requests(*file, "a.db-wal was deleted");
    CHECK(survives_in(path));
  }
  SUBCASE("a truncated WAL") {
    fs::resize_file(path + "-wal", 0);
    check_refuses_requests(*file, "a.db-wal was overwritten");
    accept_loss();
  }
  SUBCASE("a WAL that is overwritten with more bytes") {
    std::ofstream{path + "-wal"} << std::string(100'000, 'x');
    check_refuses_requests(*file, "a.db-wal was overwritten");
  }
  SUBCASE("an earlier WAL that is moved in is not applied") {
    fs::copy_file(path + "-wal", here.file("earlier"));
    REQUIRE(insert(*file, "b"));
    fs::rename(here.file("earlier"), path + "-wal");
    check_refuses_requests(*file, "a.db-wal was deleted or replaced");
    file.reset();
    CHECK(opened(path)->read({"b"})->value == "v");
  }
  SUBCASE("a replaced file is served again when it is moved back") {
    fs::rename(path, here.file("original"));
    fs::rename(other, path);
    check_refuses_requests(*file, "move it back");
    fs::rename(here.file("original"), path);
    CHECK(insert(*file, "b"));
    CHECK(survives_in(path));
  }
  SUBCASE("a renamed file") {
    fs::rename(path, other);
    check_refuses_requests(*file, "a.db was deleted or renamed");
    SUBCASE("is complete under its new name") { CHECK(survives_in(other)); }
    SUBCASE("is served again when it is moved back") {
      fs::rename(other, path);
      CHECK(insert(*file, "b"));
      CHECK(survives_in(path));
    }
  }
  SUBCASE("a file that is moved in does not get the old WAL") {
    fs::rename(other, path);
    check_refuses_requests(*file, "a.db was replaced");
    accept_loss();
    CHECK_FALSE(survives_in(path));
  }
  SUBCASE("a file that is copied in does not get the old WAL") {
    fs::copy_file(other, path, fs::copy_options::overwrite_existing);
    check_refuses_requests(*file, "a.db was overwritten");
    const auto target = stage_backup(here.file("mixed.db"), path).value();
    CHECK_FALSE(sqlite_copy::start(*file, target->descriptor()).value()->step());
    accept_loss();
    CHECK_FALSE(survives_in(path));
  }
  SUBCASE("an earlier copy of the same size is noticed") {
    REQUIRE(insert(*file, "large", 5'000'000));  // enough for a checkpoint
    fs::copy_file(path, other, fs::copy_options::overwrite_existing);
    const change again = put("large", file->read({"large"})->version, std::string(5'000'000, 'w'));
    REQUIRE(file->write({&again, 1}));
    REQUIRE(fs::file_size(path) == fs::file_size(other));
    fs::copy_file(other, path, fs::copy_options::overwrite_existing);
    check_refuses_requests(*file, "a.db was overwritten");
  }
  SUBCASE("touch, chmod, hard links and checkpoints are harmless") {
    fs::last_write_time(path, fs::last_write_time(path) - 1h);
    fs::permissions(path, fs::perms::owner_all);
    fs::create_hard_link(path, here.file("link"));
    for (const char* key : {"b", "c", "d"}) CHECK(insert(*file, key, 5'000'000));
    CHECK(fs::file_size(path + "-wal") < 6'000'000);
  }
}

TEST_CASE("a WAL that a power failure left without a header is not taken for an overwritten one") {
  const folder here;
  opened(here.file());
  std::ofstream{here.file("a.db-wal")} << std::string(10'000, '\0');
  const auto file = opened(here.file());
  file->sweep();
  const change version_check{"a", 0, {}, true};
  CHECK(file->write({&version_check, 1}));
  CHECK(insert(*file, "a"));
}
