// SPDX-License-Identifier: BSD-3-Clause
// When a `then` continuation runs, beside the suspended handlers of its actor.
#include <coppice/actors/actor.hpp>
#include <coppice/actors/testing/executor.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <string>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct lookup {
  using reply = std::string;
};
struct slow_service : actor<lookup> {
  task<std::string> on(const lookup&) {
    auto working = pause(100ms);
    co_await working;
    co_return "reply ";
  }
};

struct ask_service {
  std::chrono::milliseconds deadline = 5s;
};
struct suspend {
  bool asks = false, stops = false;
};
struct suspend_interleaved {};

class till : public actor<ask_service, suspend, interleaved<suspend_interleaved>> {
 public:
  till(ref<lookup> service, std::string* steps) : service_(std::move(service)), steps_(*steps) {}
  void on(const ask_service& x) {
    ask(service_, lookup{}, x.deadline).then([this](const result<std::string>& reply) {
      steps_ += reply ? *reply : "timeout ";
    });
  }
  task<> on(const suspend& x) {
    if (x.asks) on(ask_service{});
    auto waiting = pause(300ms);
    co_await waiting;
    steps_ += "resumed ";
    if (x.stops) stop();
  }
  task<> on(const suspend_interleaved&) { return on(plain_); }

 private:
  const ref<lookup> service_;
  std::string& steps_;
  const suspend plain_{};
};

template <class... Events>
std::string steps_after(const Events&... events) {
  std::string steps;
  testing::executor run;
  const auto to = run.system().spawn<till>(
      {.id = "till"}, run.system().spawn<slow_service>({.id = "service"}), &steps);
  (run.send(to, events), ...);
  run.advance(1s);
  return steps;
}

}  // namespace

TEST_CASE("a continuation waits for another message's handler, and precedes the next message") {
  CHECK(steps_after(ask_service{}, suspend{}, suspend{}) == "resumed reply resumed ");
}

TEST_CASE("all continuations that have waited for a handler run before a stop") {
  CHECK(steps_after(ask_service{}, ask_service{}, suspend{.stops = true}) ==
        "resumed reply reply ");
}

TEST_CASE("a continuation whose deadline passes while it waits runs once") {
  CHECK(steps_after(ask_service{50ms}, suspend{}) == "resumed reply ");
}

TEST_CASE("a continuation runs during the handler that has asked, and during interleaved ones") {
  CHECK(steps_after(suspend{.asks = true}) == "reply resumed ");
  CHECK(steps_after(ask_service{}, suspend_interleaved{}) == "reply resumed ");
}
