// SPDX-License-Identifier: BSD-3-Clause
#include <atomic>
#include <chrono>
#include <cstdint>
#include <thread>
#include <vector>

#include <coppice/actors/metrics.hpp>

#include <doctest/doctest.h>

#include "tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using tools::dead;

namespace waiting {

struct nap {
  std::chrono::milliseconds time;
};
struct note {};
struct told {};
struct look {
  using reply = told;
};

/// Handles nothing but a `look` while it naps.
class sleeper : public actor<nap, note, interleaved<look>> {
 public:
  task<> on(const nap& n) {
    auto asleep = pause(n.time);
    co_await asleep;
  }
  void on(const note&) {}
  told on(const look&) { return {}; }
};

/// Is busy with its first note until it is let go.
class clerk : public actor<note> {
 public:
  clerk(std::atomic<bool>* free, std::atomic<int>* done) : free_(free), done_(done) {}
  void on(const note&) {
    free_->wait(false);
    done_->fetch_add(1);
    done_->notify_all();
  }

 private:
  std::atomic<bool>* free_;
  std::atomic<int>* done_;
};

/// A sleeper under virtual time.
struct bedroom {
  explicit bedroom(const spawn_options& options = {.id = "one"})
      : to(run.system().spawn<sleeper>(options)) {
    run.run_until_idle();
    handle(note{});
  }
  /// One event in a millisecond is chosen: behind this one the next is timed.
  template <class E>
  void handle(const E& event) {
    run.advance(1ms);
    run.send(to, event);
    run.run_until_idle();
    count = value("coppice_waiting_seconds_count");
    sum = value("coppice_waiting_seconds_sum");
  }
  double value(const char* name) {
    return metrics::value(run.system(), name, {{"class", "waiting::sleeper"}}).value_or(0);
  }
  /// Since the last `handle`.
  double timed() { return value("coppice_waiting_seconds_count") - count; }
  double waited() { return value("coppice_waiting_seconds_sum") - sum; }

  testing::executor run;
  sleeper::address to;
  double count = 0;
  double sum = 0;
};

}  // namespace waiting

using namespace waiting;

TEST_CASE("an event that waits behind a slow one shows for how long") {
  bedroom x;
  x.handle(nap{3s});
  x.run.send(x.to, note{});
  x.run.advance(10s);
  CHECK(x.timed() == 1);
  CHECK(x.waited() == doctest::Approx(3).epsilon(0.01));
}

TEST_CASE("events that are handled at once have waited for no time") {
  bedroom x;
  for (int i = 0; i < 100; ++i) x.handle(note{});
  CHECK(x.count >= 99);
  CHECK(x.sum == 0);
}

TEST_CASE("a long line shows by events from all of its length") {
  bedroom x;
  for (int i = 0; i < 5'000; ++i) x.run.send(x.to, nap{1ms});
  x.run.advance(60s);
  CHECK(x.timed() >= 5);
  CHECK(x.timed() <= 10);
  CHECK(x.waited() > 1.3);  // the last of them had more than a thousand before it
}

TEST_CASE("an event that overtakes others has not waited for as long as they") {
  bedroom x;
  x.handle(nap{3s});
  x.run.send(x.to, note{});
  x.run.advance(1ms);
  for (int i = 0; i < 2; ++i) REQUIRE(x.run.ask(x.to, look{}, 1s));
  CHECK(x.timed() == 1);
  CHECK(x.waited() == 0);
  x.run.advance(10s);
  CHECK(x.timed() == 2);
  CHECK(x.waited() == doctest::Approx(3).epsilon(0.01));
}

TEST_CASE("timed events take no other one's room, and are counted when they are dropped") {
  for (const auto policy : {overflow::reject, overflow::drop_newest, overflow::drop_oldest}) {
    for (const std::uint32_t capacity : {1u, 3u, 4u, 5u, 100u}) {
      CAPTURE(capacity);
      bedroom x{{.id = "one", .capacity = capacity, .on_full = policy}};
      x.handle(nap{3s});
      const std::uint32_t room = policy == overflow::drop_oldest ? 2 * capacity : capacity;
      for (std::uint32_t i = 0; i < room + 7; ++i) x.run.send(x.to, note{});
      CHECK(detail_ref::get(x.to)->depth() == room);
      CHECK(dead(x.run.system(), dead_letter_reason::overflow) == 7);
      detail_ref::get(x.to)->kill(exit_reason::killed());
      x.run.run_until_idle();
      CHECK(dead(x.run.system(), dead_letter_reason::gone) == room);
    }
  }
}

TEST_CASE("events of several threads show how long they have waited for a busy actor" *
          doctest::test_suite("real_time")) {
  constexpr int threads = 4, each = 2'000;
  std::atomic<bool> free{false};
  std::atomic<int> done{0};
  actor_runtime runtime{{.workers = 2}};
  const auto to = runtime.spawn<clerk>({.id = "clerk"}, &free, &done);
  {
    std::vector<std::jthread> senders;
    for (int t = 0; t < threads; ++t)
      senders.emplace_back([&] {
        for (int i = 0; i < each; ++i) outside{runtime}.send(to, note{});
      });
  }
  const auto sent = std::chrono::steady_clock::now();
  while (std::chrono::steady_clock::now() < sent + 20ms) std::this_thread::yield();
  free = true;
  free.notify_all();
  for (int n = done; n < threads * each; n = done) done.wait(n);
  const auto value = [&](const char* name) {
    return metrics::value(runtime, name, {{"class", "waiting::clerk"}}).value_or(0);
  };
  const double timed = value("coppice_waiting_seconds_count");
  CHECK(timed >= 4);
  // All but the first, which kept the actor busy.
  CHECK(value("coppice_waiting_seconds_sum") >= 0.02 * (timed - 1));
}
