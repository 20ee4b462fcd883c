// SPDX-License-Identifier: BSD-3-Clause
// Extra slices on real workers. The checks count messages, and do not depend on the machine's load.
#include <coppice/actors/caf/thread_run_clock_private.hpp>
#include <coppice/actors/outside.hpp>

#include <doctest/doctest.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include "eventually.hpp"
#include "record_flow.hpp"
#include "scheduler_tools.hpp"

using namespace std::chrono_literals;
using namespace record_flow;
using namespace scheduler_tools;

namespace {

/// Costs several times as much as a stage, also under a sanitizer.
void compute() {
  std::atomic<int> count{0};
  while (++count < 500) {
  }
}

bool is_settled(const coppice::system& home, const ledger& book, std::uint64_t sent) {
  return tools::eventually([&] { return book.handled + dead_letters(home) == sent; },
                           {.limit = 2min});
}

/// Wakes the receiver, which then waits on this worker, and blocks.
struct blocker : coppice::actor<hold> {
  explicit blocker(coppice::ref<produce> receiver) : to(std::move(receiver)) {}
  void on(const hold& h) {
    send(to, produce{});
    h.entered->add();
    h.until->wait_for(h.count, 5min);
  }
  coppice::ref<produce> to;
};

struct looping : coppice::actor<next_step> {
  explicit looping(ledger* progress) : book(progress) { send(self(), next_step{}); }
  void on(next_step) {
    ++book->handled;
    send(self(), next_step{});
  }
  ledger* book;
};

/// Answers its requests together, once it has `count` of them.
struct batching : coppice::actor<produce> {
  explicit batching(std::size_t requests) : count(requests) {}
  void on(produce, coppice::reply_slot<produced> slot) {
    slots.push_back(std::move(slot));
    if (slots.size() < count) return;
    for (auto& each : slots) each.answer(produced{});
  }
  std::size_t count;
  std::vector<coppice::reply_slot<produced>> slots;
};

/// Its first continuation starts ten sources, which send 1,000 records to it.
struct gathering : coppice::actor<record> {
  gathering(coppice::system* system, ledger* counts) : home(system), book(counts) {
    constexpr std::size_t requests = 9'000;
    const auto server = home->spawn<batching>({.id = "server"}, requests);
    for (std::size_t i = 0; i < requests; ++i)
      ask(server, produce{}, 10min).then([this](const coppice::result<produced>&) {
        if (home) start_sources(*std::exchange(home, nullptr), 10, {.to = self(), .work = compute});
        compute();
      });
  }
  void on(const record&) { ++book->handled; }
  coppice::system* home;
  ledger* book;
};

}  // namespace

TEST_CASE("on one worker, a cheap pipeline keeps up with one, 200 or 20,000 senders") {
  for (const auto& [sources, steps, burst] :
       {std::array{1U, 40U, 500U}, {200U, 100U, 1U}, {20'000U, 1U, 1U}}) {
    ledger book;
    coppice::system home{{.workers = 1, .spare_workers = 0}};
    const auto first =
        home.spawn<stage>({.id = "first"}, &book, home.spawn<stage>({.id = "last"}, &book));
    const driver by = sources == 200 ? driver::awaited_replies : driver::own_messages;
    const std::uint64_t sent = start_sources(
        home, sources, {.to = first, .by = by, .steps = steps, .burst = burst, .work = compute});
    REQUIRE(is_settled(home, book, sent));
    CHECK(book.handled == sent);
    CHECK(book.out_of_order == 0);
    home.stop(2min);  // the destructor allows 5 s, which 20,000 actors can exceed under emulation
  }
}

TEST_CASE("a receiver keeps up although the worker that has woken it is blocked") {
  ledger book;
  coppice::system home{{.workers = 2, .spare_workers = 0}};
  const auto sink = home.spawn<stage>({.id = "sink"}, &book);
  const hold block{std::make_shared<tally>(), std::make_shared<tally>(), 1};
  coppice::outside{home}.send(home.spawn<blocker>({.id = "blocker"}, sink), block);
  REQUIRE(block.entered->wait_for(1));
  const std::uint64_t sent = start_sources(home, 200, {.to = sink, .work = compute});
  CHECK(is_settled(home, book, sent));
  CHECK(book.handled == sent);
  block.until->add();
}

TEST_CASE("a receiver on a busy worker keeps up with senders on other threads") {
  ledger book, other;
  coppice::system home{{.workers = 1, .spare_workers = 0}};
  const auto sink = home.spawn<stage>({.id = "sink"}, &book);
  // The worker waits for each batch, so that the ratio of the two threads' speeds is fixed.
  const auto send_batch = [&] {
    std::thread{[&] {
      for (int i = 0; i < 100; ++i) coppice::outside{home}.send(sink, record{});
    }}.join();
  };
  start_sources(home, 300,
                {.to = home.spawn<stage>({.id = "other"}, &other), .steps = 1, .work = send_batch});
  REQUIRE(is_settled(home, book, 30'000));
  CHECK(book.handled == 30'000);
  home.stop(1min);
}

TEST_CASE("a receiver keeps up although its many replies have made way for its senders") {
  ledger book;
  coppice::system home{{.workers = 1, .spare_workers = 0}};
  home.spawn<gathering>({.id = "sink", .capacity = 100}, &home, &book);
  REQUIRE(is_settled(home, book, 1'000));
  CHECK(book.handled == 1'000);
}

TEST_CASE("a slow receiver's backlog lets timers fire, and its own stop goes first") {
  ledger slow_book, timer_book;
  std::atomic<std::uint64_t> at_timer{0};
  coppice::system home{{.workers = 1, .spare_workers = 0}};
  const auto other = home.spawn<stage>({.id = "other"}, &timer_book);
  const auto slow = home.spawn<stage>({.id = "slow"}, &slow_book, coppice::ref<record>{},
                                      stage::hook{[](stage&) { tally{}.wait_for(1, 2ms); }});
  start_sources(home, 1, {.to = slow, .steps = 1, .burst = 9'000});
  start_sources(home, 1, {.to = other, .by = driver::timers, .steps = 1, .work = [&] {
                            at_timer = slow_book.handled.load();
                            home.stop(slow);
                          }});
  REQUIRE(is_settled(home, slow_book, 9'000));
  CHECK(at_timer < 3'000);
  CHECK(slow_book.handled == at_timer.load());
  home.stop(1min);
}

TEST_CASE("a sender that yields goes on before the run queue, until its replies are handled") {
  ledger book, other;
  std::uint64_t first = 0, last = 0, sent = 0;  // of the other actor's progress
  coppice::system home{{.workers = 1, .spare_workers = 0}};
  home.spawn<looping>({.id = "other"}, &other);
  const auto note_progress = [&] {
    last = other.handled;
    if (sent++ == 0) first = last;
  };
  start_sources(home, 1,
                {.to = home.spawn<stage>({.id = "sink", .capacity = 4}, &book),
                 .by = driver::continuations,
                 .steps = 60,
                 .burst = 2,
                 .work = note_progress});
  REQUIRE(is_settled(home, book, 120));
  CHECK(last - first <= 64);
}

TEST_CASE("four workers that borrow small mailboxes handle each record once, and in order") {
  for (std::uint32_t round = 0; round < 12; ++round) {
    ledger book;
    coppice::system home{{.workers = 4}};
    coppice::ref<record> to = home.spawn<stage>({.id = "last", .capacity = 16}, &book,
                                                coppice::ref<record>{}, stage::hook{[&](stage& me) {
                                                  if (round % 3 == 0 && book.handled > 500)
                                                    me.stop();
                                                }});
    for (int i = 0; i < 3; ++i) to = home.spawn<stage>({.id = "stage", .capacity = 16}, &book, to);
    const std::uint64_t sent = start_sources(
        home, 2 + 5 * round, {.to = to, .by = static_cast<driver>(round % 5), .burst = 2});
    CHECK(is_settled(home, book, sent));
    CHECK(book.out_of_order == 0);
  }
}

TEST_CASE("the clock that compares actors counts the time in which a handler blocks") {
  coppice::detail::thread_run_clock clock;
  const auto before = clock.now();
  tally{}.wait_for(1, 200ms);
  CHECK(clock.now() - before >= 200ms);
}
