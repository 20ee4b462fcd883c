// SPDX-License-Identifier: BSD-3-Clause
// Consecutive messages of one sender to one receiver.
#include "bank.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <random>

using namespace bank;
using namespace coppice;

TEST_CASE("a backlog for one receiver shares its commits") {
  site s;
  s.start();
  REQUIRE(s.tell("ann", "bob", numbered(1'000)));
  s.run.advance(10s);
  CHECK(s.seen_by("bob") == numbered(1'000));
  CHECK(s.store.records().read({"s/accounts/bob"}).version < 300);  // counts all commits
}

TEST_CASE("runs keep the order through failures, exceptions, lost replies and kills") {
  const auto play = [](std::uint64_t seed, bool stops_at_failure) {
    site s{{.seed = seed, .max_latency = 2ms, .lose_one_reply_in = 30}};
    detail::context_of(detail::core_of(s.run.system())).rules.stop_runs_at_failure =
        stops_at_failure;
    s.spec.inbox.retry = {5ms, 5ms, 20};
    std::mt19937_64 random{seed};
    s.how.before = [&](account&, const std::string&) -> result<done> {
      if (random() % 90 == 0) throw std::runtime_error{"no"};
      if (random() % 90 == 0) return fail("no");
      return done{};
    };
    s.start();
    REQUIRE(s.tell("ann", "bob", numbered(400)));
    s.run.advance(std::chrono::milliseconds{random() % 300});
    if (seed % 2 == 0) s.crash();
    else s.stop();
    s.start();
    s.run.advance(60s);
    return s.seen_by("bob");
  };
  for (std::uint64_t seed = 1; seed <= 12; ++seed) CHECK(play(seed, true) == numbered(400));
  CHECK(play(1, false) != numbered(400));
}

TEST_CASE("only the message that fails in a run uses an attempt") {
  site s;
  s.spec.inbox.retry = {1s, 1s, 2};
  int attempts = 0;
  s.how.before = [&](account&, const std::string& text) -> result<done> {
    if (text == "200" && ++attempts > 0) throw std::runtime_error{"no"};
    return done{};
  };
  s.start();
  texts expected = numbered(300);
  REQUIRE(s.tell("ann", "bob", expected));
  s.run.advance(10s);
  std::erase(expected, "200");
  CHECK(s.seen_by("bob") == expected);
  CHECK(attempts == 2);
}

TEST_CASE("a store outage in a run makes no more dead letters than without one") {
  for (const std::uint32_t attempts : {1U, 2U}) {
    site s;
    s.spec.inbox = {.retry = {1ms, 1ms, attempts}, .attempt_timeout = 1s};
    bool has_begun = false;
    s.how.before = [&](account&, const std::string& text) -> result<done> {
      if (text == "300" && !std::exchange(has_begun, true)) s.store.outage(true);
      return done{};
    };
    s.start();
    REQUIRE(s.tell("ann", "bob", numbered(400)));
    REQUIRE(s.until([&] { return has_begun; }));
    s.run.advance(5s);
    s.store.outage(false);
    s.run.advance(10s);
    CHECK(s.seen_by("bob") == numbered(400));
    CHECK(s.queue("accounts.inbox").dead <= 1);
  }
}

TEST_CASE("a run whose handlers turn slow lets other requests through") {
  site s;
  s.start();
  REQUIRE(s.in_turn("ann", [&](account& a) {
    for (int i = 0; i < 660; ++i)
      deliver(a, s.accounts, slow_note{"bob", std::to_string(i), i < 600 ? 0 : 200});
  }));
  for (int i = 0; i < 2'000; ++i) {
    const auto asked_at = s.run.now();
    if (s.seen_by("bob").size() == 660) break;
    REQUIRE(s.run.now() - asked_at < 450ms);
    s.run.advance(50ms);
  }
  CHECK(s.seen_by("bob") == numbered(660));
}

// The receiver's wait for further messages times out during a slow handler. Its credit then returns
// during a gap that the receiver leaves for another owner of the key.
TEST_CASE("a receiver that pauses its commits during slow runs is freed when it stops") {
  site s;
  ref<note> receiver;
  s.how.at_start = [&](account& a) {
    if (a.key() == "bob") receiver = a.self();
  };
  s.start();
  detail::context_of(detail::core_of(s.run.system())).may_have_two_owners = true;
  for (int round = 0; round < 80; ++round) {
    REQUIRE(s.in_turn("ann", [&](account& a) {
      for (int i = 0; i < 2; ++i) deliver(a, s.accounts, slow_note{"bob", "", 2});
    }));
    s.run.advance(5ms);
  }
  s.run.advance(10s);
  REQUIRE(s.seen_by("bob").size() == 160);
  s.stop();
  s.run.advance(1h);
  // An ended cell no longer holds itself, so the one reference is `receiver`.
  CHECK(detail_ref::get(receiver)->held_only_by(0));
}
