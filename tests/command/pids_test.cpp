// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/pids.hpp>
#include <coppice/runtime/command/up_state.hpp>

#include <doctest/doctest.h>

#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <future>
#include <string>
#include <thread>

#include "folders.hpp"
#include "process.hpp"
#include "skip.hpp"

using namespace coppice;
using namespace coppice::command;
using namespace std::chrono_literals;

namespace {

struct folder {
  folder() {
    char name[] = "/tmp/coppice-pids-XXXXXX";
    path = ::mkdtemp(name);
  }
  ~folder() { std::filesystem::remove_all(path); }
  std::string path;
};

/// A process that does nothing.
struct sleeper {
  sleeper() : number(::fork()) {
    if (number == 0)
      for (;;) ::pause();
  }
  ~sleeper() { end(); }
  void end() {
    if (number > 0) ::kill(number, SIGKILL);
    wait();
  }
  /// The signal that ended it.
  int wait() {
    int status = 0;
    if (number <= 0) return 0;
    ::waitpid(number, &status, 0);
    number = 0;
    return WTERMSIG(status);
  }
  pid_t number;
};

}  // namespace

TEST_CASE("a process is itself until it has ended") {
  sleeper s;
  const auto id = identify(s.number);
  REQUIRE(id);
  CHECK(id->number == s.number);
  CHECK(id->started > 0);
  CHECK(identify(s.number) == id);
  s.end();
  CHECK(!identify(id->number));
  CHECK(!identify(0));
}

TEST_CASE("a process that has ended and is not waited for is no process") {
  sleeper s;
  ::kill(s.number, SIGKILL);
  siginfo_t info;
  REQUIRE(::waitid(P_PID, static_cast<id_t>(s.number), &info, WEXITED | WNOWAIT) == 0);
  CHECK(!identify(s.number));
}

TEST_CASE("a signal goes to exactly the process that is meant") {
  sleeper s;
  const auto id = identify(s.number);
  REQUIRE(id);
  const auto other = send_signal({id->number, id->started + 1}, SIGKILL);
  REQUIRE(!other);
  CHECK(other.error().code() == errc::not_found);
  CHECK(identify(s.number) == id);
  CHECK(send_signal(*id, SIGUSR1));
  CHECK(s.wait() == SIGUSR1);
  CHECK(!send_signal(*id, SIGKILL));
}

TEST_CASE("a process of somebody else may not be signalled, which is not to have ended") {
  sleeper s;
  const auto id = identify(s.number);
  REQUIRE(id);
  tools::process other{[&id] {
    if (::geteuid() != 0 || ::setresuid(65'534, 65'534, 65'534) != 0) return 77;
    const auto sent = send_signal(*id, SIGKILL);
    std::puts(sent ? "sent" : sent.error().message().c_str());
    return 0;
  }};
  const int code = other.exit_code();
  if (code == 77) return skip_test("this user cannot switch to another user");
  CHECK(code == 0);
  CHECK(other.output() == "denied: process " + std::to_string(id->number) +
                              " is running as another user: no permission to signal it\n");
}

TEST_CASE("the end of a process can be waited for") {
  sleeper s;
  const auto id = identify(s.number);
  REQUIRE(id);
  CHECK(!has_ended(*id, 0ms));
  ::kill(s.number, SIGKILL);
  CHECK(has_ended(*id, 20s));
}

TEST_CASE("what is touched is safe from cleaners of old files") {
  folder f;
  pid_file mine{f.path, "shop", "/etc/shop.toml"};
  REQUIRE(mine.take());
  REQUIRE(mine.write({}));
  const auto files = [&f] { return std::filesystem::directory_iterator{f.path}; };
  const auto old = std::filesystem::file_time_type::clock::now() - std::chrono::hours{24 * 30};
  int there = 0;
  for (const auto& file : files()) std::filesystem::last_write_time(file.path(), old), ++there;
  CHECK(there == 3);
  mine.touch();
  for (const auto& file : files())
    CHECK_MESSAGE(std::filesystem::last_write_time(file.path()) > old + std::chrono::hours{1},
                  file.path().string());
}

TEST_CASE("one cluster is up once, and who asks sees its running nodes") {
  folder f;
  sleeper a, b;
  {
    pid_file mine{f.path, "shop", "/etc/shop.toml"};
    CHECK(mine.take());
    pid_file second{f.path, "shop", "/etc/shop.toml"};
    const auto taken = second.take();
    REQUIRE(!taken);
    CHECK(taken.error().code() == errc::already_started);
    pid_file other{f.path, "shop", "/etc/other.toml"};
    CHECK(other.take());

    CHECK(second.read().empty());
    CHECK(mine.write({{"alpha", *identify(a.number)}, {"beta", *identify(b.number)}}));
    const pid_file reader{f.path, "shop", "/etc/../etc/shop.toml"};
    CHECK(reader.read().size() == 2);
    CHECK(reader.read().at("alpha").number == a.number);
    CHECK(other.read().empty());
    b.end();
    CHECK(reader.read().size() == 1);
  }
  pid_file later{f.path, "shop", "/etc/shop.toml"};
  CHECK(later.read().empty());
  CHECK(!later.stop("alpha"));
  CHECK(later.take());
}

// Who could not stop them left the next `up` without a trace of them.
TEST_CASE("what a killed `up` has left is known until the next one has nodes of its own") {
  folder f;
  sleeper s;
  const std::string left = f.path + "/left";
  std::filesystem::path file;
  {
    pid_file killed{f.path, "shop", "/etc/shop.toml"};
    REQUIRE(killed.take());
    REQUIRE(killed.write({{"alpha", *identify(s.number)}}));
    for (const auto& each : std::filesystem::directory_iterator{f.path})
      if (each.path().extension() == ".pids") file = each.path();
    std::filesystem::copy_file(file, left);
  }
  std::filesystem::rename(left, file);  // one that is killed does not tidy up
  for (int i = 0; i < 2; ++i) {
    pid_file next{f.path, "shop", "/etc/shop.toml"};
    REQUIRE(next.take());
    CHECK(next.read().size() == 1);
  }
  {
    pid_file next{f.path, "shop", "/etc/shop.toml"};
    REQUIRE(next.take());
    REQUIRE(next.write({}));
  }
  CHECK_FALSE(std::filesystem::exists(file));
}

TEST_CASE("a folder for running clusters is one's own") {
  folder f;
  ::setenv("COPPICE_RUNTIME_DIR", (f.path + "/coppice").c_str(), 1);
  const auto mine = runtime_folder();
  REQUIRE(mine);
  CHECK(*mine == f.path + "/coppice");
  CHECK(runtime_folder());
  ::chmod(mine->c_str(), 0777);
  const auto open = runtime_folder();
  REQUIRE(!open);
  CHECK(open.error().message() ==
        "denied: " + *mine + " is not a folder that only you can write to");
  ::setenv("COPPICE_RUNTIME_DIR", "/nowhere/at/all", 1);
  CHECK(!runtime_folder());
  ::unsetenv("COPPICE_RUNTIME_DIR");
}

TEST_CASE("the state that `up` publishes keeps its format") {
  std::ifstream file{source_path("tests/command/golden/up_state.json")};
  std::string golden;
  std::getline(file, golden);
  const up_state state{{41, 7},
                       {"/etc/shop.toml", {"a", "b"}, "/bin", "/srv"},
                       {{"a", {true, true, false, 2, 1, "exit code 0", "[cluster]\n"}},
                        {"b", {.config_text = "[cluster]\n"}}}};
  CHECK(write_up_state(state) == golden);
  CHECK(read_up_state(golden) == state);
  CHECK(!read_up_state(golden.substr(0, 100)));
  CHECK(!read_up_state("{}"));
  const std::string field = R"("protocol":2,)";
  const std::string of_release_0_8 = std::string{golden}.erase(golden.find(field), field.size());
  CHECK(read_up_state(of_release_0_8).value_or(state).protocol == 1);
}

TEST_CASE("a process that ends while it is identified causes no error") {
  for (int round = 0; round < 100; ++round) {
    const pid_t child = ::fork();
    if (child == 0) ::_exit(0);
    REQUIRE(child > 0);
    auto reaped = std::async(std::launch::async, [child] { ::waitpid(child, nullptr, 0); });
    while (reaped.wait_for(std::chrono::seconds{0}) != std::future_status::ready)
      REQUIRE_NOTHROW(identify(child));
    CHECK_FALSE(identify(child));
  }
}

TEST_CASE("a process has not ended while a thread outlives its main thread") {
  const pid_t child = ::fork();
  if (child == 0) {
    const std::thread other{[] { std::this_thread::sleep_for(60s); }};
    ::syscall(SYS_exit, 0);
  }
  const auto is_zombie = [child] {
    std::string line;
    std::getline(std::ifstream{"/proc/" + std::to_string(child) + "/stat"}, line);
    return line.find(") Z ") != std::string::npos;
  };
  for (int i = 0; i < 20'000 && !is_zombie(); ++i) std::this_thread::sleep_for(1ms);
  CHECK(is_zombie());
  const process_id id = identify(child).value_or(process_id{child});
  CHECK(!has_ended(id, 0ms));
  ::kill(child, SIGKILL);
  CHECK(has_ended(id, 20s));
  CHECK(::waitpid(child, nullptr, WNOHANG) == child);
}
