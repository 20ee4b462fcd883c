// SPDX-License-Identifier: BSD-3-Clause
// Handlers that do not return: how they are reported, and the spare workers that replace theirs.
#include <coppice/actors/outside.hpp>
#include <coppice/actors/system.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "eventually.hpp"
#include "scheduler_tools.hpp"

using namespace std::chrono_literals;
using namespace scheduler_tools;

namespace {

class stalls : public coppice::observer {
 public:
  /// Ignores stalls in other events, because a busy machine can stall any handler.
  explicit stalls(std::string event = {}) : event_(std::move(event)) {}
  void on_stall(const coppice::stall& s) noexcept override {
    if (s.event.find(event_) == std::string::npos) return;
    {
      std::lock_guard lock{guard_};
      seen_.push_back(s);
    }
    count.add();
  }
  std::vector<coppice::stall> seen() {
    std::lock_guard lock{guard_};
    return seen_;
  }
  tally count;

 private:
  const std::string event_;
  std::mutex guard_;
  std::vector<coppice::stall> seen_;
};

/// Takes its time with each event, though never much.
struct moment {
  shared_tally seen;
};
class unhurried : public coppice::actor<moment, hold> {
 public:
  using milliseconds = std::chrono::milliseconds;
  static constexpr milliseconds each{10};

  unhurried(std::shared_ptr<std::atomic<milliseconds>> longest,
            std::shared_ptr<std::atomic<std::chrono::steady_clock::time_point>> held_since)
      : longest_(std::move(longest)), held_since_(std::move(held_since)) {}

  void on(const moment& m) {
    const auto before = std::chrono::steady_clock::now();
    tally never;
    (void)never.wait_for(1, each);
    const auto took = std::chrono::steady_clock::now() - before;
    longest_->store(std::max(longest_->load(), std::chrono::ceil<milliseconds>(took)));
    m.seen->add();
  }
  void on(const hold& h) {
    held_since_->store(std::chrono::steady_clock::now());
    h.entered->add();
    if (!h.until->wait_for(h.count, 2 * hang)) throw std::runtime_error{"held for ever"};
  }

 private:
  std::shared_ptr<std::atomic<milliseconds>> longest_;
  std::shared_ptr<std::atomic<std::chrono::steady_clock::time_point>> held_since_;
};

/// Asks many at once, and takes its time with each answer.
class curious : public coppice::actor<moment> {
 public:
  static constexpr int answers = 60;
  using milliseconds = std::chrono::milliseconds;

  curious(coppice::ref<ping> to, std::shared_ptr<std::atomic<milliseconds>> longest)
      : to_(std::move(to)), longest_(std::move(longest)) {}
  void on(const moment& m) {
    for (int i = 0; i < answers; ++i)
      ask(to_, ping{i}, hang).then([this, m](const coppice::result<pong>&) {
        const auto before = std::chrono::steady_clock::now();
        tally never;
        (void)never.wait_for(1, unhurried::each);
        const auto took = std::chrono::steady_clock::now() - before;
        longest_->store(std::max(longest_->load(), std::chrono::ceil<milliseconds>(took)));
        m.seen->add();
      });
  }

 private:
  coppice::ref<ping> to_;
  std::shared_ptr<std::atomic<milliseconds>> longest_;
};

}  // namespace

TEST_CASE("with all workers stuck a spare one runs the rest; spare ones come back each time") {
  coppice::system system{{.workers = 2, .spare_workers = 2, .stall_limit = 20ms}};
  coppice::outside from_outside{system};
  const auto rest = system.spawn<echo>({.id = "rest"});
  for (int round = 0; round < 20; ++round) {
    CAPTURE(round);
    const auto entered = std::make_shared<tally>(), open = std::make_shared<tally>();
    for (int i = 0; i < 2; ++i) {
      // New ones each time: an old one may still be run by a worker that is about to leave.
      const auto id = std::to_string(round) + (i ? "b" : "a");
      from_outside.send(system.spawn<holder>({.id = id}), hold{entered, open, 1});
    }
    REQUIRE(entered->wait_for(2));
    const auto answered = from_outside.ask(rest, ping{round}, hang);
    open->add();
    REQUIRE(answered);
  }
  CHECK(system.workers() <= 4);
}

TEST_CASE("more stuck handlers than spare workers are bridged when the first ones return") {
  coppice::system system{{.workers = 2, .spare_workers = 1, .stall_limit = 20ms}};
  coppice::outside from_outside{system};
  std::vector<coppice::ref<hold>> holders;
  for (int i = 0; i < 3; ++i)
    holders.push_back(system.spawn<holder>({.id = "holder" + std::to_string(i)}));
  const auto rest = system.spawn<echo>({.id = "rest"});
  for (int round = 0; round < 5; ++round) {
    const auto entered = std::make_shared<tally>();
    const auto open_one = std::make_shared<tally>(), open_all = std::make_shared<tally>();
    from_outside.send(holders[0], hold{entered, open_one, 1});
    from_outside.send(holders[1], hold{entered, open_all, 1});
    from_outside.send(holders[2], hold{entered, open_all, 1});
    REQUIRE(entered->wait_for(3));
    open_one->add();
    const auto answered = from_outside.ask(rest, ping{round}, hang);
    open_all->add();
    REQUIRE(answered);
  }
}

TEST_CASE("a stall is reported with path and event, once, also in a system that slept") {
  stalls seen{"hold"};
  {
    coppice::system system{{.workers = 2, .stall_limit = 20ms, .watch = &seen}};
    coppice::outside from_outside{system};
    const auto stuck = system.spawn<holder>({.id = "stuck"});
    const auto rest = system.spawn<echo>({.id = "rest"});
    for (int round = 1; round <= 3; ++round) {
      CAPTURE(round);
      const auto entered = std::make_shared<tally>(), open = std::make_shared<tally>();
      REQUIRE(from_outside.ask(rest, ping{1}, hang));
      // Long enough for workers and clock to fall asleep; shorter would only test less.
      CHECK_FALSE(open->wait_for(1, 50ms));
      from_outside.send(stuck, hold{entered, open, 1});
      REQUIRE(entered->wait_for(1));
      CHECK(seen.count.wait_for(round));
      open->add();
      REQUIRE(from_outside.ask(rest, ping{1}, hang));
    }
  }
  const auto all = seen.seen();
  CHECK(all.size() == 3);
  for (const coppice::stall& s : all) {
    CHECK(s.path == "/stuck");
    CHECK(s.running >= 20ms);
  }
}

TEST_CASE("a stall before an actor's first handler does not name the previous actor's event") {
  struct slow_observer : coppice::observer {
    void on_dead_letter(const coppice::dead_letter&) noexcept override {
      entered.add();
      static_cast<void>(released.wait_for(1));
    }
    tally entered, released;
  } watch;
  coppice::system system{{.workers = 1, .spare_workers = 0, .stall_limit = 20ms, .watch = &watch}};
  coppice::outside from_outside{system};
  const auto first = system.spawn<holder>({.id = "first"});
  const auto second = system.spawn<noting>(
      {.id = "second", .capacity = 1, .on_full = coppice::overflow::drop_oldest});
  const auto seen = std::make_shared<tally>();
  from_outside.send(second, note{seen});
  REQUIRE(seen->wait_for(1));
  const auto entered = std::make_shared<tally>(), open = std::make_shared<tally>();
  from_outside.send(first, hold{entered, open, 1});
  REQUIRE(entered->wait_for(1));
  from_outside.send(second, note{seen});  // the worker drops it, and blocks in the observer
  from_outside.send(second, note{seen});
  open->add();
  REQUIRE(watch.entered.wait_for(1));

  std::vector<coppice::stall> found;
  REQUIRE(tools::eventually([&] { return (found = system.stalls()).size() == 1; }));
  watch.released.add();
  CHECK(found[0].path == "/second");
  CHECK_MESSAGE(found[0].event.empty(), found[0].event);
}

TEST_CASE("a stall is among those of the moment for as long as it lasts, and no longer") {
  coppice::system system{{.workers = 2, .stall_limit = 20ms}};
  coppice::outside from_outside{system};
  const auto stuck = system.spawn<holder>({.id = "stuck"});
  const auto entered = std::make_shared<tally>(), open = std::make_shared<tally>();
  from_outside.send(stuck, hold{entered, open, 1});
  REQUIRE(entered->wait_for(1));
  const auto until = std::chrono::steady_clock::now() + hang;
  const auto lasts = [&](std::chrono::milliseconds time) {
    const auto now = system.stalls();
    return now.size() == 1 && now[0].path == "/stuck" && now[0].running >= time;
  };
  while (!lasts(200ms) && std::chrono::steady_clock::now() < until) std::this_thread::yield();
  CHECK(lasts(200ms));
  open->add();
  while (!system.stalls().empty() && std::chrono::steady_clock::now() < until)
    std::this_thread::yield();
  CHECK(system.stalls().empty());
}

TEST_CASE("many short events in a row are no stall; a long one behind them counts alone") {
  using std::chrono::milliseconds;
  constexpr milliseconds limit = 200ms;
  constexpr int events = 60;  // of one slice, and together three times the limit
  // What else the machine has to do may make a short event a long one: then once more.
  for (int attempt = 0; attempt < 20; ++attempt) {
    stalls seen;
    const auto longest = std::make_shared<std::atomic<milliseconds>>(0ms);
    const auto held_since = std::make_shared<std::atomic<std::chrono::steady_clock::time_point>>();
    const auto done = std::make_shared<tally>(), entered = std::make_shared<tally>();
    const auto open = std::make_shared<tally>();
    coppice::system system{{.workers = 1, .stall_limit = limit, .watch = &seen}};
    coppice::outside from_outside{system};
    const auto at = system.spawn<unhurried>({.id = "unhurried"}, longest, held_since);
    from_outside.suspend(at);
    for (int i = 0; i < events; ++i) from_outside.send(at, moment{done});
    from_outside.send(at, hold{entered, open, 1});
    from_outside.resume(at);
    std::size_t listed = 0;
    while (!done->wait_for(events, 1ms)) listed += system.stalls().size();
    const bool short_ones = longest->load() < limit;
    if (short_ones) CHECK(listed == 0);
    REQUIRE(entered->wait_for(1));
    REQUIRE(seen.count.wait_for(1));
    const auto held = std::chrono::steady_clock::now() - held_since->load();
    const auto now = system.stalls();
    open->add();
    if (!short_ones) continue;
    const auto all = seen.seen();
    REQUIRE(all.size() == 1);
    CHECK(all[0].event.find("hold") != std::string::npos);
    CHECK(all[0].running >= limit);
    CHECK(all[0].running <= held + 2ms);  // of a clock that counts milliseconds
    REQUIRE(now.size() == 1);
    CHECK(now[0].path == "/unhurried");
    return;
  }
  FAIL("the machine never let 60 pauses of 10 ms pass without one of 200 ms");
}

TEST_CASE("many answers that come at once are no stall either") {
  for (int attempt = 0; attempt < 20; ++attempt) {
    stalls seen;
    const auto longest =
        std::make_shared<std::atomic<std::chrono::milliseconds>>(std::chrono::milliseconds{0});
    const auto done = std::make_shared<tally>();
    coppice::system system{{.workers = 2, .stall_limit = 200ms, .watch = &seen}};
    const auto to = system.spawn<echo>({.id = "echo"});
    coppice::outside{system}.send(system.spawn<curious>({.id = "curious"}, to, longest),
                                  moment{done});
    REQUIRE(done->wait_for(curious::answers));
    if (longest->load() >= 200ms) continue;  // the machine had much else to do: once more
    CHECK(seen.count.count() == 0);
    return;
  }
  FAIL("the machine never let 60 pauses of 10 ms pass without one of 200 ms");
}
