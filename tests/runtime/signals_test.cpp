// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/last_words_private.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/node/signals_private.hpp>

#include <doctest/doctest.h>

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "eventually.hpp"
#include "process.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using tools::eventually;

namespace {

#if defined(UNDER_THREAD_SANITIZER)
constexpr bool under_thread_sanitizer = true;  // which runs no signal's handler in a fork's copy
#else
constexpr bool under_thread_sanitizer = false;
#endif

void say(const std::string& text) {
  std::printf("%s\n", text.c_str());
  std::fflush(stdout);
}

struct work {};

/// Says what happens to it.
class clerk : public actor<work> {
 public:
  explicit clerk(std::function<void()> at_work = {}) : at_work_(std::move(at_work)) {}
  void on(const work&) { at_work_(); }
  void stopping(const exit_reason&) { say("clerk stops"); }

 private:
  std::function<void()> at_work_;
};

/// A program with one clerk. `at_work` is called in its handler, if there is one, and else `up` is
/// said.
int shop(const std::function<void()>& at_work = {}, std::vector<std::string> arguments = {},
         const std::function<void(program&)>& prepare = {}) {
  program p{"shop", "Sells paper."};
  ref<work> at;
  p.when_up([&](node& n) {
    if (at_work) n.outside().send(at, work{});
    else say("up");
  });
  if (prepare) prepare(p);
  arguments.insert(arguments.begin(), "shop");
  std::vector<char*> argv;
  for (std::string& a : arguments) argv.push_back(a.data());
  argv.push_back(nullptr);
  return p.run(static_cast<int>(arguments.size()), argv.data(),
               [&](children& c) { at = c.add<clerk>("clerk", at_work); });
}

[[noreturn]] void never_return() {
  say("blocked");
  for (;;) std::this_thread::sleep_for(1h);
}

/// Runs `body` as the first process of a container would run, where the system allows that, and
/// says its number first. Returns its exit code.
int as_first_process(const std::function<int()>& body) {
  [[maybe_unused]] const int allowed = ::unshare(CLONE_NEWPID);
  ::fflush(nullptr);
  const pid_t first = ::fork();
  if (first == 0) {
    const int code = body();
    ::fflush(nullptr);
    ::_exit(code);
  }
  say("number " + std::to_string(first) + " ");
  int status = 0;
  ::waitpid(first, &status, 0);
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
pid_t number_of(tools::process& child) {
  REQUIRE(child.printed("number "));
  REQUIRE(child.printed(" \n"));
  const std::string& said = child.output();
  return std::stoi(said.substr(said.find("number ") + 7));
}

/// Of the signals that a program hears, those in a mask of `/proc/self/status`.
std::uint64_t ours_in(const std::string& line, pid_t of) {
  std::ifstream file{"/proc/" + std::to_string(of) + "/status"};
  for (std::string text; std::getline(file, text);)
    if (text.starts_with(line + ":")) {
      std::uint64_t ours = 0;
      for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGPIPE})
        ours |= std::uint64_t{1} << (number - 1);
      return std::stoull(text.substr(line.size() + 1), nullptr, 16) & ours;
    }
  return ~std::uint64_t{0};
}

}  // namespace

// It ended the process on the spot if any thread was older than the program.
TEST_CASE("signals stop a program in order whatever threads were there before it") {
  for (const int number : {SIGTERM, SIGINT, SIGHUP}) {
    tools::process child{[] {
      std::thread{[] {
        for (;;) std::this_thread::sleep_for(1h);
      }}.detach();
      return shop();
    }};
    REQUIRE(child.printed("up\n"));
    child.signal(number);
    CHECK(child.exit_code() == 0);
    CHECK(child.output() == "up\nclerk stops\n");
  }
}

TEST_CASE("a program whose parent has blocked its signals hears them all the same") {
  tools::process child{[] {
    sigset_t all;
    sigfillset(&all);
    ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
    return shop();
  }};
  REQUIRE(child.printed("up\n"));
  child.signal(SIGTERM);
  CHECK(child.exit_code() == 0);
}

TEST_CASE("what an actor starts has no signal blocked or ignored, and ends by SIGTERM") {
  tools::process child{[] {
    for (const int number : {SIGHUP, SIGPIPE}) ::signal(number, SIG_DFL);
    sigset_t terminate;
    sigemptyset(&terminate);
    sigaddset(&terminate, SIGTERM);
    ::pthread_sigmask(SIG_BLOCK, &terminate, nullptr);
    stopper end;
    return shop(
        [&end] {
          char name[] = "sleep", time[] = "60";
          char* const arguments[] = {name, time, nullptr};
          pid_t started = 0;
          if (::posix_spawnp(&started, name, nullptr, nullptr, arguments, environ) != 0)
            return end.stop(3);
          const bool clean = ours_in("SigBlk", started) == 0 && ours_in("SigIgn", started) == 0;
          ::kill(started, SIGTERM);
          int status = 0;
          const bool ended =
              eventually([&] { return ::waitpid(started, &status, WNOHANG) == started; });
          if (!ended) ::kill(started, SIGKILL);
          end.stop(!clean ? 4 : !ended ? 5 : WIFSIGNALED(status) ? 0 : 6);
        },
        {"--log-level", "error"}, [&end](program& p) { end = p.end(); });
  }};
  CHECK(child.exit_code() == 0);
}

TEST_CASE("a fork that an actor makes is ended by SIGTERM, and the program is not" *
          doctest::skip(under_thread_sanitizer)) {
  tools::process child{[] {
    return shop(
        [] {
          const pid_t fork = ::fork();
          if (fork == 0)
            for (;;) ::pause();
          ::kill(fork, SIGTERM);
          int status = 0;
          ::waitpid(fork, &status, 0);
          say(WIFSIGNALED(status) && WTERMSIG(status) == SIGTERM ? "ended " : "something else ");
        },
        {"--log-level", "error"});
  }};
  REQUIRE(child.printed("ended \n"));
  child.signal(SIGTERM);
  CHECK(child.exit_code() == 0);
  CHECK(child.output() == "ended \nclerk stops\n");
}

TEST_CASE("a fork that leaves the program does not make its parent deaf") {
  tools::process child{[] {
    return shop({}, {}, [](program& p) {
      p.when_up([](node&) {
        const pid_t fork = ::fork();
        if (fork == 0) throw std::runtime_error("only a copy");
        ::waitpid(fork, nullptr, 0);
        say("up");
      });
    });
  }};
  REQUIRE(child.printed("up\n"));
  child.signal(SIGTERM);
  CHECK(child.exit_code() == 0);
}

TEST_CASE("however often a signal comes while another one is heeded, the next is heard") {
  tools::process child{[] {
    std::atomic<int> trees{0};
    std::atomic<bool> go_on{false}, stopped{false};
    const signals heard{{},
                        [&](signals::action what) {
                          if (what == signals::action::stop) stopped = true;
                          else ++trees;
                          go_on.wait(false);
                        },
                        [] {}};
    ::raise(SIGUSR1);
    if (!eventually([&] { return trees == 1; })) return 1;
    for (int i = 0; i < 5'000; ++i) ::raise(SIGUSR1);
    go_on = true;
    go_on.notify_all();
    if (!eventually([&] { return trees == 2; })) return 2;
    ::raise(SIGTERM);
    return eventually([&] { return stopped.load(); }) ? 0 : 3;
  }};
  CHECK(child.exit_code() == 0);
}

TEST_CASE("a write that nobody reads fails, and ends nothing") {
  tools::process child{[] {
    ::signal(SIGPIPE, SIG_DFL);
    return shop([] {
      int ends[2];
      if (::pipe(ends) != 0) return;
      ::close(ends[0]);
      say(::write(ends[1], "x", 1) < 0 && errno == EPIPE ? "failed" : "something else");
    });
  }};
  REQUIRE(child.printed("failed\n"));
  child.signal(SIGTERM);
  CHECK(child.exit_code() == 0);
}

TEST_CASE("when a program has run the handlers are those that were there before") {
  tools::process child{[] {
    static constexpr std::array numbers{SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGPIPE};
    const auto mine = [](int) {};
    for (const int number : numbers) ::signal(number, mine);
    sigset_t before, after;
    sigemptyset(&before);
    sigaddset(&before, SIGTERM);
    ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
    const int code = shop({}, {}, [](program& p) { p.end().stop(7); });
    ::pthread_sigmask(SIG_SETMASK, nullptr, &after);
    for (const int number : numbers)
      if (::signal(number, SIG_DFL) != mine) return number;
    return sigismember(&after, SIGTERM) && !sigismember(&after, SIGINT) ? code : 70;
  }};
  CHECK(child.exit_code() == 7);
}

TEST_CASE("two programs of one process both hear a signal, and leave the handlers as they were") {
  tools::process child{[] {
    ::signal(SIGTERM, SIG_DFL);
    int codes[] = {-1, -1};
    std::thread first{[&] { codes[0] = shop(); }}, second{[&] { codes[1] = shop(); }};
    first.join();
    second.join();
    return codes[0] == 0 && codes[1] == 0 && ::signal(SIGTERM, SIG_DFL) == SIG_DFL ? 0 : 1;
  }};
  REQUIRE(child.printed("up\nup\n"));
  child.signal(SIGTERM);
  CHECK(child.exit_code() == 0);
}

TEST_CASE("after SIGHUP a log that was moved away goes on in the file of its name") {
  const std::string log =
      std::filesystem::temp_directory_path() / ("coppice-hangup-" + std::to_string(::getpid()));
  tools::process child{[&] {
    return shop([] { throw std::runtime_error("no paper"); }, {"--log-file", log});
  }};
  const auto written = [&] { return std::filesystem::exists(log); };
  REQUIRE(eventually(written));
  std::filesystem::rename(log, log + ".old");
  child.signal(SIGHUP);
  CHECK(eventually(written));
  child.signal(SIGTERM);
  CHECK(child.exit_code() == 0);
  for (const auto& file : {log, log + ".old"}) std::filesystem::remove(file);
}

TEST_CASE("a hangup that was ignored before, as under nohup, still is") {
  tools::process child{[] {
    ::signal(SIGHUP, SIG_IGN);
    return shop([] {
      struct sigaction now {};
      ::sigaction(SIGHUP, nullptr, &now);
      say(now.sa_handler == SIG_IGN ? "so is it by what is started" : "something else");
    });
  }};
  REQUIRE(child.printed("so is it by what is started\n"));
  child.signal(SIGHUP);
  child.signal(SIGUSR1);
  CHECK(child.printed("/shop "));
  child.signal(SIGTERM);
  CHECK(child.exit_code() == 0);
}

TEST_CASE("a program knows that a hangup was ignored although another one has a use for it") {
  tools::process child{[] {
    ::signal(SIGHUP, SIG_IGN);
    const signals other{{.log_file = true}, [](signals::action) {}, [] {}};
    return signals::ignored(SIGHUP) && !signals::ignored(SIGTERM) ? 0 : 1;
  }};
  CHECK(child.exit_code() == 0);
}

// The system keeps signals that have no handler from the first process of a container, its own too.
TEST_CASE("the first process of a container ends by signals, and with the right code") {
  SUBCASE("in order") {
    tools::process child{[] { return as_first_process([] { return shop(); }); }};
    const pid_t first = number_of(child);
    REQUIRE(child.printed("up\n"));
    ::kill(first, SIGTERM);
    CHECK(child.exit_code() == 0);
    CHECK(child.output().ends_with("clerk stops\n"));
  }
  SUBCASE("when somebody loses patience") {
    tools::process child{[] {
      return as_first_process([] {
        return shop([] {
          for (;; std::this_thread::sleep_for(10ms)) ::kill(::getpid(), SIGINT);
        });
      });
    }};
    CHECK(child.exit_code() == 130);
  }
  SUBCASE("when a handler does not return") {
    tools::process child{[] {
      return as_first_process([] { return shop(never_return, {"--stop-deadline-ms", "600"}); });
    }};
    const pid_t first = number_of(child);
    REQUIRE(child.printed("blocked\n"));
    ::kill(first, SIGTERM);
    CHECK(child.exit_code() == 70);
    CHECK_MESSAGE(child.output().find("by the deadline: /shop/clerk\n") != std::string::npos,
                  child.output());
  }
}

TEST_CASE("the stop that SIGTERM asks for has one deadline for all, before_stop among them") {
  tools::process child{[] {
    return shop({}, {"--stop-deadline-ms", "100"},
                [](program& p) { p.before_stop([](node&) -> int { never_return(); }); });
  }};
  REQUIRE(child.printed("up\n"));
  child.signal(SIGTERM);
  CHECK(child.exit_code() == 70);
  CHECK(child.output() ==
        "up\nblocked\nshop: not stopped within 100 ms of the signal: it waits for "
        "before_stop to return\n");
}

TEST_CASE("a program whose work is in when_up can be interrupted, by losing patience") {
  tools::process child{[] {
    return shop({}, {}, [](program& p) {
      p.when_up([](node&) {
        for (;; std::this_thread::sleep_for(10ms)) ::kill(::getpid(), SIGINT);
      });
    });
  }};
  CHECK(child.exit_code() == 130);
}

TEST_CASE("a stuck handler that holds standard output does not keep the process") {
  tools::process child{[] {
    return shop(
        [] {
          say("blocked");
          ::flockfile(stdout);
          for (;;) std::this_thread::sleep_for(1h);
        },
        {"--stop-deadline-ms", "600"}, [](program& p) { p.node().log.level = log_level::off; });
  }};
  REQUIRE(child.printed("blocked\n"));
  child.signal(SIGTERM);
  CHECK(child.exit_code() == 70);
}

TEST_CASE("what is said last waits for its reader although signals arrive meanwhile") {
  tools::process child{[] {
    if (!tools::fill(STDERR_FILENO)) return 2;
    ::signal(SIGUSR1, [](int) {});
    std::atomic<bool> over{false};
    std::thread disturbs{[&over, at = ::pthread_self()] {
      for (; !over; std::this_thread::sleep_for(1ms)) ::pthread_kill(at, SIGUSR1);
    }};
    const auto begin = std::chrono::steady_clock::now();
    last_words("no paper\n");
    const auto waited = std::chrono::steady_clock::now() - begin;
    over = true;
    disturbs.join();
    return waited > 400ms ? 0 : 1;
  }};
  CHECK(child.exit_code() == 0);
}

TEST_CASE("a program ends although its standard error is full, or closed") {
  for (const bool full : {true, false}) {
    tools::process child{[full] {
      if (full ? !tools::fill(STDERR_FILENO) : ::close(STDERR_FILENO) != 0) return 3;
      return shop({}, {"--log-level", "off"}, [](program& p) {
        p.when_up([](node&) { throw std::runtime_error("no paper"); });
      });
    }};
    CHECK(child.exit_code() == 1);
  }
}
