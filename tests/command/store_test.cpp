// SPDX-License-Identifier: BSD-3-Clause
// `coppice store`: the process, copies, and what is refused.
#include <coppice/runtime/command/pulse_private.hpp>
#include <coppice/runtime/command/store/store.hpp>
#include <coppice/runtime/command/store/store_access_private.hpp>
#include <coppice/runtime/store/sqlite/backup_socket_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <doctest/doctest.h>

#include <signal.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <functional>
#include <iostream>
#include <string>
#include <thread>

#include "private_disk.hpp"
#include "process.hpp"
#include "skip.hpp"
#include "tools.hpp"

using namespace std::chrono_literals;
using coppice::store::change;
using coppice::store::sqlite_file;
using tools::contains;

namespace {

const std::string two_nodes = R"(
[cluster]
name = "shop"
profile = "loopback"
[tls]
insecure = true
[[node]]
name = "alpha"
address = "unix:FOLDER/alpha"
[[node]]
name = "beta"
address = "unix:FOLDER/beta"
)";

std::string write_cluster(const tools::folder& f, const std::string& more = {}) {
  std::string text = two_nodes + more;
  for (std::size_t at = 0; (at = text.find("FOLDER")) != std::string::npos;)
    text.replace(at, 6, f.path);
  return f.file("cluster.toml", text);
}

/// The value of "k" in a store; empty: there is none.
std::string value_in(const std::string& file) {
  const auto opened = sqlite_file::open(file, 0ms);
  REQUIRE_MESSAGE(opened, (opened ? "" : opened.error().message()));
  return (*opened)->read({"k"})->value;
}
void put(const std::string& file, const std::string& value) {
  const auto opened = sqlite_file::open(file, 0ms);
  REQUIRE(opened);
  const change c{"k", (*opened)->read({"k"})->version, value};
  REQUIRE((*opened)->write({&c, 1})->front().version > 0);
}

}  // namespace

TEST_CASE("a store is served, copied meanwhile, and a copy put back") {
  const tools::folder f;
  const std::string cluster = write_cluster(f);
  const std::string db = f.path + "/shop.db", copy = f.path + "/copy.db";
  put(db, "old");
  tools::process serving{[&] {
    return tools::coppice({"store", "serve", cluster}, {std::cout, std::cerr});
  }};
  REQUIRE(serving.printed("durable actors keep their state in " + db));
  const auto copied = tools::coppice({"store", "backup", copy, "--config", cluster});
  CHECK(copied.out == copy + ": a copy of " + db + "\n");
  CHECK(copied.code == 0);
  const auto again = tools::coppice({"store", "backup", copy, "--config", cluster});
  CHECK(again.code == 1);
  CHECK(contains(again.err, "already exists; choose another name"));
  const auto early = tools::coppice({"store", "restore", copy, "--config", cluster});
  CHECK(early.code == 2);
  CHECK(contains(early.err, db + " is in use: stop the cluster first"));
  serving.signal(SIGTERM);
  CHECK(serving.exit_code() == 0);
  CHECK_FALSE(std::filesystem::exists(db + "-socket"));

  put(db, "new");
  const auto restored = tools::coppice({"store", "restore", copy, "--config", cluster});
  CHECK(restored.code == 0);
  CHECK(value_in(db) == "old");
  const auto kept = restored.out.find(db + ".");
  REQUIRE(kept != std::string::npos);
  CHECK(value_in(restored.out.substr(kept, restored.out.find(": what was", kept) - kept)) == "new");
}

TEST_CASE("a program's store without a cluster file is copied when nobody uses it") {
  const tools::folder f;
  const std::string db = f.path + "/hits.db", copy = f.path + "/copy.db";
  const auto none = tools::coppice({"store", "backup", copy, "--data", db});
  CHECK(none.code == 2);
  CHECK(contains(none.err, db + ": there is no store yet"));
  put(db, "1");
  {
    const auto used = sqlite_file::open(db, 0ms);
    // A lock of this very process is no obstacle to itself, so another one tries.
    tools::process other{[&] {
      return tools::coppice({"store", "backup", copy, "--data", db}, {std::cout, std::cerr});
    }};
    CHECK(other.exit_code() == 1);
    CHECK(contains(other.output(), "is in use by another process"));
  }
  CHECK(tools::coppice({"store", "backup", copy, "--data", db}).code == 0);
  CHECK(value_in(copy) == "1");
}

TEST_CASE("a damaged store is replaced by a copy, and kept") {
  const tools::folder f;
  const std::string db = f.path + "/hits.db", copy = f.path + "/copy.db";
  put(copy, "1");
  f.file("hits.db", std::string(5'000, 'x'));
  CHECK(tools::coppice({"store", "restore", copy, "--data", db}).code == 0);
  CHECK(value_in(db) == "1");
  const auto wrong = tools::coppice({"store", "restore", f.file("no.db", "text"), "--data", db});
  CHECK(wrong.code == 2);
  CHECK(contains(wrong.err, "no.db: is damaged or is not a store"));
  const auto empty = tools::coppice({"store", "restore", f.file("none.db", ""), "--data", db});
  CHECK(empty.code == 2);
  CHECK(contains(empty.err, "is empty: there is no store in it"));
  CHECK_FALSE(std::filesystem::exists(db + ".new"));
  CHECK(value_in(db) == "1");
}

TEST_CASE("a store that finds the disk full exits with a code after which it is restarted") {
  const tools::folder f;
  tools::process full{[&] {
    if (!tools::mount_private_disk(f.path, "nr_inodes=1")) return 77;
    return tools::coppice({"store", "serve", "--data", f.path + "/new/s.db"},
                          {std::cout, std::cerr});
  }};
  const int code = full.exit_code();
  if (code == 77) return skip_test("this user cannot mount a small disk");
  CHECK(contains(full.output(), "No space left on device"));
  CHECK(code == 1);
  CHECK(tools::coppice({"store", "serve", "--data", f.file("text", "") + "/s.db"}).code == 2);
}

TEST_CASE("a store that does not answer for ten seconds is taken for hanging") {
  const tools::folder f;
  const std::string socket = f.path + "/a-socket";
  const auto listening = coppice::store::listen_at(socket);  // and nobody accepts
  REQUIRE(listening);
  coppice::command::pulse p{socket};
  coppice::command::pulse::time_point now{};
  p.begin(now);
  bool has_heartbeats = false;
  SUBCASE("without heartbeats") {}
  SUBCASE("with a slow disk") { has_heartbeats = true; }
  for (int i = 0; i < 49; ++i) {
    if (has_heartbeats) p.on_heartbeat();
    CHECK(p.beats(now += 200ms));
  }
  CHECK_FALSE(p.beats(now += 200ms));
  // Without further heartbeats, two seconds are enough.
  p.begin(now);
  p.on_heartbeat();
  for (int i = 0; i < 9; ++i) CHECK(p.beats(now += 200ms));
  CHECK_FALSE(p.beats(now += 200ms));
  // Whoever looks late was away itself.
  p.begin(now);
  CHECK(p.beats(now += 60s));
  ::close(*listening);
}

TEST_CASE("a store without heartbeats is frozen after one second only if no thread of it is busy") {
  const tools::folder f;
  const std::string socket = f.path + "/a-socket";
  const coppice::unique_fd listening{coppice::store::listen_at(socket).value()};
  const auto time_to_restart = [&socket](const std::function<bool()>& is_busy) {
    coppice::command::pulse p{socket, is_busy};
    coppice::command::pulse::time_point now{};
    p.begin(now);
    p.on_heartbeat();
    while (p.beats(now += 200ms)) continue;
    return now.time_since_epoch();
  };
  int looks = 0;
  CHECK(time_to_restart([] { return false; }) == 1s);
  CHECK(time_to_restart([] { return true; }) == 2s);
  CHECK(time_to_restart([&looks] { return ++looks % 2 == 0; }) == 2s);
}

TEST_CASE("a running process has a busy thread, and a stopped one has none") {
  CHECK(coppice::command::pulse::has_busy_thread(::getpid()));
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) ::_exit(::raise(SIGSTOP));
  CHECK(::waitpid(child, nullptr, WUNTRACED) == child);
  CHECK_FALSE(coppice::command::pulse::has_busy_thread(child));
  ::kill(child, SIGKILL);
  CHECK(::waitpid(child, nullptr, 0) == child);
}

TEST_CASE("the store process creates its directory, reports to systemd and logs a deleted file") {
  const tools::folder f;
  const std::string db = f.path + "/state/new/shop.db", notify = f.path + "/notify";
  const coppice::unique_fd systemd{::socket(AF_UNIX, SOCK_DGRAM, 0)};
  sockaddr_un at{AF_UNIX, {}};
  notify.copy(at.sun_path, notify.size());
  REQUIRE(::bind(systemd.get(), reinterpret_cast<sockaddr*>(&at), sizeof at) == 0);
  tools::process serving{[&] {
    ::setenv("NOTIFY_SOCKET", notify.c_str(), 1);
    ::setenv("WATCHDOG_USEC", "3000000", 1);
    return tools::coppice({"store", "serve", "--data", db}, {std::cout, std::cerr});
  }};
  for (const char* expected : {"READY=1", "WATCHDOG=1"}) {
    pollfd readable{systemd.get(), POLLIN, 0};
    REQUIRE(::poll(&readable, 1, 60'000) == 1);
    std::string message(100, '\0');
    REQUIRE(::read(systemd.get(), message.data(), message.size()) > 0);
    CHECK(message.starts_with(expected));
  }
  std::filesystem::remove(db);
  CHECK(serving.printed("error: " + db + " was deleted or renamed"));
  CHECK(tools::coppice({"store", "backup", f.path + "/rescued.db", "--data", db}).code == 0);
  serving.signal(SIGTERM);
  CHECK(serving.exit_code() == 0);
}

TEST_CASE("up creates the store's directory, or names it") {
  const tools::folder f;
  const std::string path = write_cluster(f, "[store]\nfile = \"state/shop.db\"\n");
  const auto config = coppice::read_config(path).value();
  const std::string obstacle = f.file("state", "a file");
  std::ostringstream err;
  CHECK_FALSE(coppice::command::store_process(config, path, err));
  CHECK(contains(err.str(), obstacle + ": cannot create the directory"));
  std::filesystem::remove(obstacle);
  const auto process = coppice::command::store_process(config, path, err);
  REQUIRE(process);
  ::close(process->listening);
}

TEST_CASE("a store file's identity is read without creating it, also while it is open") {
  const tools::folder f;
  const std::string path = write_cluster(f), db = f.path + "/shop.db";
  const auto config = coppice::read_config(path).value();
  const auto identity = [&] { return coppice::command::store_identity(config, path); };
  CHECK(identity().error().code() == coppice::errc::not_found);
  CHECK_FALSE(std::filesystem::exists(db));
  const std::string id = sqlite_file::open(db, 0ms).value()->id();
  CHECK(identity().value() == id);
  tools::process serving{[&] {
    return tools::coppice({"store", "serve", path}, {std::cout, std::cerr});
  }};
  REQUIRE(serving.printed("durable actors keep"));
  CHECK(identity().value() == id);
  std::filesystem::remove(coppice::store::backup_socket_of(db));
  CHECK(identity().error().code() == coppice::errc::running);
}

TEST_CASE("a restore is refused while a node runs, even without a store process") {
  const tools::folder f;
  const std::string cluster = write_cluster(f), db = f.path + "/shop.db",
                    copy = f.path + "/copy.db";
  put(db, "new");
  put(copy, "old");
  const coppice::unique_fd beta{coppice::store::listen_at(f.path + "/beta").value()};
  const auto refused = tools::coppice({"store", "restore", copy, "--config", cluster});
  CHECK(refused.code == 2);
  CHECK(contains(refused.err, "node 'beta' is running"));
  CHECK(value_in(db) == "new");
}
