// SPDX-License-Identifier: BSD-3-Clause

// What happens when the process gets no more threads: a limit on processes, or no memory for a
// stack.

#include <coppice/actors/outside.hpp>
#include <coppice/actors/system.hpp>

#include <doctest/doctest.h>

#include <pthread.h>

#include <chrono>
#include <memory>
#include <mutex>
#include <string>

#include "gate.hpp"

using namespace std::chrono_literals;

namespace {

/// While it lives no thread can be started: each would have a stack larger than all memory.
class no_threads {
 public:
  no_threads() {
    REQUIRE(pthread_getattr_default_np(&before_) == 0);
    pthread_attr_t impossible;
    REQUIRE(pthread_getattr_default_np(&impossible) == 0);
    REQUIRE(pthread_attr_setstacksize(&impossible, std::size_t{1} << 47) == 0);
    REQUIRE(pthread_setattr_default_np(&impossible) == 0);
    pthread_attr_destroy(&impossible);
  }
  ~no_threads() {
    pthread_setattr_default_np(&before_);
    pthread_attr_destroy(&before_);
  }
  no_threads(const no_threads&) = delete;
  no_threads& operator=(const no_threads&) = delete;

 private:
  pthread_attr_t before_;
};

struct answer {};
struct question {
  using reply = answer;
};
struct block {
  shared_gate entered, until;
};
class clerk : public coppice::actor<question, block> {
 public:
  answer on(const question&) { return {}; }
  void on(const block& b) {
    b.entered->open();
    b.until->wait();
  }
};

struct missing : coppice::observer {
  void on_missing_worker(const std::string& why) noexcept override {
    {
      std::lock_guard lock{guard};
      reason = why;
    }
    told.open();
  }
  std::mutex guard;
  std::string reason;
  gate told;
};

}  // namespace

TEST_CASE("a system that gets no threads says so when it is made, and what to do") {
  const no_threads more;
  for (int round = 0; round < 3; ++round)
    CHECK_THROWS_WITH_AS(coppice::system{}, doctest::Contains("raise the process's thread limit"),
                         coppice::bad_result);
}

TEST_CASE("a system goes on without the spare worker that could not be started, and reports it") {
  missing watch;
  const auto entered = std::make_shared<gate>(), until = std::make_shared<gate>();
  coppice::system system{{.workers = 2, .stall_limit = 20ms, .watch = &watch}};
  coppice::outside from_outside{system};
  const auto stuck = system.spawn<clerk>({.id = "stuck"});
  const auto rest = system.spawn<clerk>({.id = "rest"});
  {
    const no_threads more;
    from_outside.send(stuck, block{entered, until});
    REQUIRE(entered->wait());
    CHECK(watch.told.wait());
    CHECK(from_outside.ask(rest, question{}, hang));
  }
  {
    std::lock_guard lock{watch.guard};
    CHECK(watch.reason.find("no thread could be started") != std::string::npos);
  }
  // Later there are threads again, and the spare worker comes.
  const auto deadline = std::chrono::steady_clock::now() + hang;
  while (system.workers() < 3 && std::chrono::steady_clock::now() < deadline)
    CHECK(from_outside.ask(rest, question{}, hang));
  CHECK(system.workers() == 3);
  until->open();
  CHECK(from_outside.ask(stuck, question{}, hang));
}

TEST_CASE("an actor that gets no thread of its own fails its start with a sentence") {
  coppice::system system{{.workers = 1, .own_threads = 1}};
  const coppice::spawn_options own{.id = "own", .own_thread = true};
  {
    const no_threads more;
    CHECK_THROWS_WITH_AS(system.spawn<clerk>(own),
                         doctest::Contains("could not get a dedicated thread, because no thread "
                                           "could be started"),
                         coppice::bad_result);
  }
  const auto at = system.spawn<clerk>(own);  // its place is free
  CHECK(coppice::outside{system}.ask(at, question{}, hang));
}
