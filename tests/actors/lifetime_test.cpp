// SPDX-License-Identifier: BSD-3-Clause

// An actor system as a guest in somebody's process: as a global, in other threads' hands, beside
// CAF's own, in a fork.

#include <coppice/actors/caf/interop.hpp>
#include <coppice/actors/outside.hpp>

#include <doctest/doctest.h>

#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "caf_support.hpp"
#include "child_process.hpp"

using namespace std::chrono_literals;

namespace {

#if defined(UNDER_THREAD_SANITIZER)
constexpr bool under_thread_sanitizer = true;  // which does not see into CAF's library
#else
constexpr bool under_thread_sanitizer = false;
#endif

struct sum {
  int of;
};
struct add {
  int a, b;
  using reply = sum;
};
class adder : public coppice::actor<add> {
 public:
  sum on(const add& x) { return {x.a + x.b}; }
};

/// Whether actors of `s` answer.
bool works(coppice::system& s) {
  static int number = 0;
  const auto at = s.spawn<adder>({.id = "adder-" + std::to_string(++number)});
  int right = 0;
  for (int i = 0; i < 100; ++i) {
    const auto answer = coppice::outside{s}.ask(at, add{i, 1}, 60s);
    right += answer && answer->of == i + 1;
  }
  return right == 100;
}

bool works(caf::actor_system& s) {
  const caf::actor doubling = s.spawn(
      [](caf::event_based_actor*, int) -> caf::behavior { return {[](int n) { return 2 * n; }}; },
      0);
  caf::scoped_actor self{s};
  int answer = 0;
  self->request(doubling, std::chrono::seconds{60}, 21)
      .receive([&](int n) { answer = n; }, [](const caf::error&) {});
  caf::anon_send_exit(doubling, caf::exit_reason::user_shutdown);
  return answer == 42;
}

/// What a program does before it starts a CAF system of its own.
void prepare_caf() {
#if CAF_MAJOR_VERSION >= 1
  caf::core::init_global_meta_objects();
#endif
}

/// A program's own CAF system, which it never destroys, and a look at it at the very end.
caf::actor_system* theirs = nullptr;
struct last_look {
  ~last_look() {
    if (!theirs) return;
    std::thread{[] { std::puts(works(*theirs) ? "CAF works" : "CAF is broken"); }}.join();
  }
} at_the_end;

/// Destroyed when `main` has returned, before `at_the_end`.
std::unique_ptr<coppice::system> global;

}  // namespace

TEST_CASE("child: leaves a system in a global" * doctest::skip()) {
  global = std::make_unique<coppice::system>();
  CHECK(works(*global));
}

TEST_CASE("child: leaves a system of another thread in a global" * doctest::skip()) {
  std::thread{[] { global = std::make_unique<coppice::system>(); }}.join();
  CHECK(works(*global));
}

TEST_CASE("child: leaves a system with CAF actors in a global" * doctest::skip()) {
  global = std::make_unique<coppice::system>();
  CHECK(works(coppice::caf_system(*global)));
}

TEST_CASE("a system in a global ends with the process") {
  std::vector<const char*> ways{"child: leaves a system in a global",
                                "child: leaves a system of another thread in a global"};
  if (!under_thread_sanitizer) ways.push_back("child: leaves a system with CAF actors in a global");
  for (const char* how : ways)
    for (int round = 0; round < 5; ++round) {
      const auto child = child_process::run(how);
      CAPTURE(child.output);
      CAPTURE(child.status);
      REQUIRE(child.is_clean());
    }
}

TEST_CASE("child: leaves a system in a global beside one of CAF" * doctest::skip()) {
  prepare_caf();
  static caf::actor_system_config config;
  theirs = new caf::actor_system{config};
  global = std::make_unique<coppice::system>();
  CHECK(works(*theirs));
  CHECK(works(*global));
}

TEST_CASE("a system in a global ends beside a CAF system, which goes on" *
          doctest::skip(under_thread_sanitizer)) {
  for (int round = 0; round < 5; ++round) {
    const auto child = child_process::run("child: leaves a system in a global beside one of CAF");
    CAPTURE(child.output);
    CAPTURE(child.status);
    REQUIRE(child.is_clean());
    REQUIRE(child.output.find("CAF works") != std::string::npos);
  }
}

TEST_CASE("child: ends a system on another thread" * doctest::skip()) {
  for (int round = 0; round < 20; ++round) {
    auto system = std::make_unique<coppice::system>();
    REQUIRE(works(*system));
    std::thread{[&] { system.reset(); }}.join();
  }
  std::puts("ended");
}

TEST_CASE("a system may be destroyed by another thread than the one that made it") {
  const auto child = child_process::run("child: ends a system on another thread");
  CAPTURE(child.output);
  CHECK(child.is_clean());
  CHECK(child.output.find("ended") != std::string::npos);
}

TEST_CASE("systems of ours and of CAF come and go on one thread in any order" *
          doctest::skip(under_thread_sanitizer)) {
  prepare_caf();
  caf::actor_system_config config;
  for (int order = 0; order < 4; ++order) {
    CAPTURE(order);
    std::unique_ptr<coppice::system> ours;
    std::unique_ptr<caf::actor_system> of_caf;
    if (order & 1) ours = std::make_unique<coppice::system>();
    of_caf = std::make_unique<caf::actor_system>(config);
    if (!ours) ours = std::make_unique<coppice::system>();
    CHECK(works(*ours));
    CHECK(works(*of_caf));
    if (order & 2) {
      ours.reset();
      CHECK(works(*of_caf));
    } else {
      of_caf.reset();
      CHECK(works(*ours));
    }
  }
}

TEST_CASE("child: forks beside a running system" * doctest::skip()) {
  auto system = std::make_unique<coppice::system>();
  REQUIRE(works(*system));
  const pid_t fork_of_it = fork();
  if (fork_of_it == 0) {
    const bool nobody_stuck = system->stop(60s).empty();
    system.reset();
    _exit(nobody_stuck ? 7 : 1);
  }
  REQUIRE(fork_of_it > 0);
  int status = 0;
  REQUIRE(waitpid(fork_of_it, &status, 0) == fork_of_it);
  CHECK(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == 7);
  CHECK(works(*system));
  std::puts("the fork has ended");
}

TEST_CASE("in a fork a system can be destroyed, and the one of the parent goes on") {
  const auto child = child_process::run("child: forks beside a running system");
  CAPTURE(child.output);
  CHECK(child.is_clean());
  CHECK(child.output.find("the fork has ended") != std::string::npos);
}
