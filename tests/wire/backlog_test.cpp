// SPDX-License-Identifier: BSD-3-Clause
#include "wire_shop.hpp"

#include <doctest/doctest.h>

#include <thread>

using namespace coppice;
using namespace std::chrono_literals;
using namespace wire_shop;

namespace {

struct text {
  std::string all;
};
struct read_all {
  static constexpr std::string_view name = "test.read_all";
  using reply = text;
};
struct library : actor<read_all> {
  text on(const read_all&) { return {std::string(1'000'000, 'x')}; }
};

/// Takes long messages.
struct long_messages : shop {
  explicit long_messages(wire::limits bounds = {}) : shop(1, bounds) {
    open();
    beta.run.system().spawn<library>({.id = "library"});
    connect();
    for (two_nodes::node* n : {&alpha, &beta}) n->out->longest = 10'000'000;
    CHECK(ask(far(), take{1}));
    CHECK(ask(alpha.at<read_all>("beta:/library"), read_all{}));
  }
  /// All that is on its way arrives at beta, whose workers do nothing meanwhile.
  void arrive() {
    alpha.run.run_until_idle();
    while (deliver(alpha, beta)) continue;
  }
};

}  // namespace

// The thread that reads decoded it, and heard no heartbeats for so long.
TEST_CASE("a very long answer is left to a worker, and what follows keeps its order") {
  long_messages s;
  auto asked = s.alpha.run.begin_ask(s.alpha.at<read_all>("beta:/library"), read_all{}, 1s);
  s.arrive();
  s.beta.run.run_until_idle();
  auto next = s.alpha.run.begin_ask(s.far(), take{1}, 1s);
  s.arrive();
  s.beta.run.run_until_idle();
  while (s.deliver(s.beta, s.alpha)) continue;
  CHECK(s.alpha.actors->counts().pending_asks == 2);  // neither has been looked at
  s.settle();
  REQUIRE(asked.answered());
  CHECK(asked.take().value().all.size() == 1'000'000);
  REQUIRE(next.answered());
  CHECK(next.take().value().pieces == 8);

  const std::string long_one(300'000, 'x');
  for (const std::string& each : {std::string{"1"}, long_one, std::string{"2"}, std::string{"3"}})
    s.alpha.run.send(s.far(), note{each});
  s.arrive();
  s.settle();
  CHECK(s.notes == std::vector<std::string>{"1", long_one, "2", "3"});
}

TEST_CASE("what waits behind a long message counts when the session ends") {
  long_messages s;
  s.alpha.run.send(s.far(), note{std::string(300'000, 'x')});
  s.alpha.run.send(s.far(), note{"last"});
  s.arrive();
  CHECK(s.notes.empty());
  s.cut();
  REQUIRE(s.notes.size() == 2);
  CHECK(s.notes[1] == "last");
}

TEST_CASE("of long messages only so much waits, and then the thread that reads takes part") {
  long_messages s{{.message_bytes = 1'000'000}};
  const auto waiting = [&s] { return detail::spawned(s.beta.run.system(), "store")->depth(); };
  for (int i = 0; i < 8; ++i) s.alpha.run.send(s.far(), note{std::string(300'000, 'x')});
  s.arrive();
  CHECK(waiting() == 7);  // more than 2'000'000 bytes
  s.settle();
  CHECK(s.notes.size() == 8);
}

TEST_CASE("short messages count for what they take while they wait") {
  wire::backlog waiting;
  const std::byte one{1};
  for (int i = 0; i < 100; ++i) waiting.add(wire::lane::user, {&one, 1});
  CHECK(waiting.bytes() > 100 * sizeof(std::vector<std::byte>));
}

TEST_CASE("who takes some does not wait for another one who is at it" *
          doctest::test_suite("real_time")) {
  wire::backlog waiting;
  const std::byte one{1};
  waiting.add(wire::lane::user, {&one, 1});
  int taken = 0;
  waiting.take_all([&](wire::lane, std::span<const std::byte>) {
    std::thread{[&] {
      CHECK(waiting.take_some(1, [&](wire::lane, std::span<const std::byte>) { taken += 100; }));
    }}.join();
    ++taken;
  });
  CHECK(taken == 1);
  CHECK_FALSE(waiting.take_some(1, [](wire::lane, std::span<const std::byte>) {}));
}

TEST_CASE("a thread that adds and two that take find each message once, in order" *
          doctest::test_suite("real_time")) {
  wire::backlog waiting;
  std::vector<int> taken;  // by one at a time
  std::atomic<bool> over{false};
  const auto take = [&] {
    while (!over || !waiting.empty())
      waiting.take_some(3, [&](wire::lane, std::span<const std::byte> m) {
        taken.push_back(std::to_integer<int>(m[0]));
      });
  };
  std::thread one{take}, two{take};
  for (int i = 0; i < 200; ++i) {
    const std::byte b{static_cast<unsigned char>(i)};
    waiting.add(wire::lane::user, {&b, 1});
  }
  over = true;
  one.join();
  two.join();
  REQUIRE(taken.size() == 200);
  for (int i = 0; i < 200; ++i) CHECK(taken[static_cast<std::size_t>(i)] == i);
  CHECK(waiting.bytes() == 0);
}
