// SPDX-License-Identifier: BSD-3-Clause
// An actor with thousands of replies shares its worker. The continuations move the virtual clock.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/testing/executor.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <utility>

#include "record_flow.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

constexpr int continuations_per_ms = 100;

struct done {};
struct query {
  using reply = done;
};
struct answer_all {
  std::size_t keeps = 0;  ///< the newest requests stay unanswered
};
struct again {};
struct ask_many {
  int count = 0;
  std::chrono::milliseconds deadline = 1h;
};

struct progress {
  int continuations = 0, timeouts = 0;
  int longest_gap = 0;  ///< in continuations, between two slices of an unrelated actor
  int at_record = -1;  ///< the continuations before the client's first record
  int records = 0;
};

struct prompt_server : actor<query> {
  done on(const query&) { return {}; }
};

struct batch_server : actor<query, answer_all> {
  void on(const query&, reply_slot<done> slot) { slots.push_back(std::move(slot)); }
  void on(const answer_all& all) {
    for (; slots.size() > all.keeps; slots.pop_front()) slots.front().answer(done{});
  }
  std::deque<reply_slot<done>> slots;
};

struct client_plan {
  ref<query> server{};
  int follow_ups = 0;  ///< so many continuations ask again
  ref<record_flow::record> sink{};  ///< each continuation sends a record there
};

struct client : actor<ask_many, record_flow::record> {
  client(client_plan given, progress* counts) : plan(std::move(given)), seen(*counts) {}
  void on(const ask_many& wanted) {
    for (int i = 0; i < wanted.count; ++i)
      ask(plan.server, query{}, wanted.deadline).then([this](const result<done>& r) { go_on(r); });
  }
  void on(const record_flow::record&) {
    if (seen.records++ == 0) seen.at_record = seen.continuations;
  }
  void go_on(const result<done>& reply) {
    if (!reply) ++seen.timeouts;
    if (detail::clockwork& clock = cell_->home().clock;
        ++seen.continuations % continuations_per_ms == 0) {
      clock.set(clock.now() + 1);
      clock.fire(clock.now());
    }
    if (plan.sink) send(plan.sink, record_flow::record{});
    if (plan.follow_ups-- > 0) on(ask_many{1});
  }
  client_plan plan;
  progress& seen;
};

/// Is always ready, until the client has run `last` continuations.
struct bystander : actor<again> {
  bystander(progress* counts, int last) : seen(*counts), until(last) { send(self(), again{}); }
  void on(const again&) {
    const int gap = seen.continuations - std::exchange(before, seen.continuations);
    seen.longest_gap = std::max(seen.longest_gap, gap);
    if (seen.continuations < until) send(self(), again{});
  }
  progress& seen;
  int until, before = 0;
};

struct many_asks {
  /// Returns the client, once the batch server has its requests.
  client::address open(ask_many asks, client_plan plan = {}, std::uint32_t capacity = 10'000) {
    plan.server = batches;
    auto asker = run.system().spawn<client>({.id = "client", .capacity = capacity}, plan, &seen);
    run.send(asker, asks);
    run.run_until_idle();
    return asker;
  }
  void begin_replies() {
    run.send(batches, answer_all{});
    while (seen.continuations == 0) REQUIRE(run.step());
  }
  void watch_gaps(int continuations) {
    run.system().spawn<bystander>({.id = "bystander"}, &seen, continuations);
  }

  /// The executor draws the next actor at random, so the client may get several slices in a row.
  static constexpr int allowed_gap = 20 * continuations_per_ms;

  progress seen;
  record_flow::ledger book;
  testing::executor run;
  batch_server::address batches =
      run.system().spawn<batch_server>({.id = "batches", .capacity = 60'000});
};

}  // namespace

TEST_CASE_FIXTURE(many_asks, "the wait of other actors does not grow with the open asks") {
  int asks = 0;
  SUBCASE("3,000") { asks = 3'000; }
  SUBCASE("9,000") { asks = 9'000; }
  const client_plan plan{.server = run.system().spawn<prompt_server>({.id = "server"}),
                         .follow_ups = 20'000};
  run.send(run.system().spawn<client>({.id = "client"}, plan, &seen), ask_many{asks});
  watch_gaps(asks + plan.follow_ups);
  REQUIRE(run.run_until_idle());
  CHECK(seen.continuations == asks + plan.follow_ups);
  CHECK(seen.timeouts == 0);
  CHECK(seen.longest_gap <= allowed_gap);
}

TEST_CASE_FIXTURE(many_asks, "other actors run between replies or timeouts that come all at once") {
  client_plan plan;
  bool is_answered = true;
  SUBCASE("replies") {}
  SUBCASE("timeouts") { is_answered = false; }
  SUBCASE("replies whose continuations yield to a backlog") {
    plan.sink = run.system().spawn<record_flow::stage>({.id = "sink", .capacity = 4}, &book);
  }
  open({9'000, 1s}, plan);
  watch_gaps(9'000);
  detail::clockwork& clock = detail::core_of(run.system()).clock;
  if (is_answered) run.send(batches, answer_all{});
  else clock.set(clock.now() + 1'001);
  clock.fire(clock.now());
  REQUIRE(run.run_until_idle());
  CHECK(seen.continuations == 9'000);
  CHECK(seen.timeouts == (is_answered ? 0 : 9'000));
  CHECK(seen.longest_gap <= allowed_gap);
  CHECK(record_flow::dead_letters(run.system()) == 0);
}

TEST_CASE_FIXTURE(many_asks, "a message does not overtake the replies of an unfinished slice") {
  const auto asker = open({9'000});
  begin_replies();
  REQUIRE(seen.continuations < 9'000);
  run.send(asker, record_flow::record{});
  REQUIRE(run.run_until_idle());
  CHECK(seen.at_record == 9'000);
}

TEST_CASE_FIXTURE(many_asks, "a stop waits for earlier replies, but for no further slice") {
  const auto asker = open({9'000});
  begin_replies();
  REQUIRE(seen.continuations < 9'000);
  run.system().stop(asker);
  run.step();
  CHECK(seen.continuations == 9'000);
  CHECK(detail_ref::get(asker)->state() == detail::cell_state::ended);
}

TEST_CASE_FIXTURE(many_asks, "a reply that waits behind many others does not become a timeout") {
  const auto asker = open({9'000, 10ms});
  run.send(asker, ask_many{1, 50ms});
  run.run_until_idle();
  run.send(batches, answer_all{.keeps = 1});
  // The first deadline wakes the client at 10 ms. Its 9,000 replies take until 90 ms.
  const auto begin = run.now();
  while (run.now() < begin + 20ms) REQUIRE(run.step());
  run.send(batches, answer_all{});
  REQUIRE(run.run_until_idle());
  CHECK(seen.continuations == 9'001);
  CHECK(seen.timeouts == 0);
}

TEST_CASE_FIXTURE(many_asks, "many replies do not keep a message in a small mailbox for longer") {
  const auto asker = open({9'000}, {}, 100);
  begin_replies();
  for (const int burst : {20, 90}) {
    for (int i = 0; i < burst; ++i) run.send(asker, record_flow::record{});
    run.step();
  }
  REQUIRE(run.run_until_idle());
  CHECK(seen.records == 110);
}
