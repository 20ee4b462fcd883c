// SPDX-License-Identifier: BSD-3-Clause
#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include <coppice/actors/outside.hpp>
#include <coppice/actors/system.hpp>

#include "eventually.hpp"

using coppice::errc;
using coppice::exit_reason;
using coppice::outside;
using coppice::ref;
using namespace std::chrono_literals;
using tools::eventually;

namespace {

struct doubled {
  std::shared_ptr<int> value;  ///< allocated, so that a lost answer is a leak
};
struct twice {
  using reply = doubled;
  int value;
};
struct later {
  using reply = doubled;
  int value;
  int after_ms;
};
struct noted {
  int number;
};
struct break_down {
  using reply = doubled;
};
struct refuse {
  using reply = doubled;
};
struct keep {
  using reply = doubled;
};

class desk : public coppice::actor<twice, later, break_down, refuse, keep> {
 public:
  doubled on(const twice& t) { return {std::make_shared<int>(2 * t.value)}; }
  coppice::task<doubled> on(const later& l) {
    auto thinking = pause(std::chrono::milliseconds{l.after_ms});
    co_await thinking;
    co_return doubled{std::make_shared<int>(2 * l.value)};
  }
  doubled on(const break_down&) { throw std::runtime_error{"out of paper"}; }
  coppice::result<doubled> on(const refuse&) { return coppice::fail("not today"); }
  void on(keep, coppice::reply_slot<doubled>) {}
};

/// Stays in the handler of its first event until the gate opens.
class gated : public coppice::actor<noted> {
 public:
  struct gate {
    std::atomic<bool> open{false}, entered{false};
    std::atomic<int> handled{0};
  };
  explicit gated(std::shared_ptr<gate> g) : gate_(std::move(g)) {}
  void on(const noted&) {
    gate_->entered = true;
    while (!gate_->open) std::this_thread::yield();
    ++gate_->handled;
  }

 private:
  std::shared_ptr<gate> gate_;
};

errc code(const coppice::result<doubled>& r) {
  REQUIRE_FALSE(r);
  return r.error().code();
}

}  // namespace

TEST_CASE("several foreign threads ask at once and each gets its own answers") {
  coppice::system system{{.workers = 2}};
  const auto at = system.spawn<desk>({.id = "desk"});
  std::atomic<int> right{0};
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t)
    threads.emplace_back([&, t, handle = outside{system}]() mutable {
      for (int i = 0; i < 200; ++i) {
        const auto answer = handle.ask(at, twice{t * 1'000 + i}, 30s);
        if (answer && *answer->value == 2 * (t * 1'000 + i)) ++right;
      }
    });
  for (auto& t : threads) t.join();
  CHECK(right == 800);
}

TEST_CASE("an ask from outside times out by its own clock, and the late answer is freed") {
  coppice::system system{{.workers = 2}};
  outside test{system};
  const auto at = system.spawn<desk>({.id = "desk"});
  const auto before = std::chrono::steady_clock::now();
  const errc outcome = code(test.ask(at, later{1, 2'000}, 20ms));
  // On a busy machine, the deadline can pass before the handler starts.
  CHECK((outcome == errc::timeout || outcome == errc::expired));
  CHECK(std::chrono::steady_clock::now() - before >= 20ms);
  const auto next = test.ask(at, twice{3}, 30s);  // behind the late one
  REQUIRE(next);
  CHECK(*next->value == 6);
}

TEST_CASE("an ask from outside whose deadline passes in the mailbox is never executed") {
  coppice::system system{{.workers = 2}};
  outside test{system};
  const auto at = system.spawn<desk>({.id = "desk"});
  std::thread occupying{[&] { CHECK(test.ask(at, later{1, 1'000}, 30s)); }};
  CHECK(eventually([&] { return coppice::detail_ref::get(at)->handled() == 1; }));  // it is in hand
  CHECK(code(test.ask(at, break_down{}, 0ms)) == errc::timeout);
  occupying.join();
  CHECK(test.ask(at, twice{1}, 30s));  // `break_down` has expired, or this would be `gone`
}

TEST_CASE("an ask from outside tells a crash, a refusal, an abandoned slot and an ended address") {
  coppice::system system{{.workers = 2}};
  outside test{system};
  const auto at = system.spawn<desk>({.id = "desk"});
  const auto refused = test.ask(at, refuse{}, 30s);
  CHECK(code(refused) == errc::failed);
  CHECK(refused.error().message().find("not today") != std::string::npos);
  CHECK(code(test.ask(at, keep{}, 30s)) == errc::unanswered);
  const auto crashed = test.ask(at, break_down{}, 30s);
  CHECK(code(crashed) == errc::crashed);
  CHECK(crashed.error().message().find("out of paper") != std::string::npos);
  CHECK(eventually([&] { return code(test.ask(at, twice{1}, 30s)) == errc::gone; }));
  CHECK(code(test.ask(ref<twice>{}, twice{1}, 30s)) == errc::gone);
}

TEST_CASE("offer tells whether an event was taken, send counts what was refused") {
  coppice::system system{{.workers = 2}};
  outside test{system};
  auto gate = std::make_shared<gated::gate>();
  const auto at = system.spawn<gated>({.id = "gated", .capacity = 2}, gate);
  test.send(at, noted{0});
  REQUIRE(eventually([&] { return gate->entered.load(); }));
  CHECK(test.offer(at, noted{1}));
  CHECK(test.offer(at, noted{2}));
  const auto refused = test.offer(at, noted{3});
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code() == errc::overloaded);
  CHECK(refused.error().not_executed());
  test.send(at, noted{4});
  gate->open = true;
  CHECK(eventually([&] { return gate->handled == 3; }));
  const auto overflow = static_cast<std::size_t>(coppice::dead_letter_reason::overflow);
  CHECK(system.dead_letters()[overflow] == 1);
  const auto nobody = test.offer(ref<noted>{}, noted{5});
  REQUIRE_FALSE(nobody);
  CHECK(nobody.error().code() == errc::gone);
  test.send(ref<noted>{}, noted{6});
  const auto gone = static_cast<std::size_t>(coppice::dead_letter_reason::gone);
  CHECK(system.dead_letters()[gone] == 1);
}

TEST_CASE("room from outside blocks until what is in the mailbox has been handled") {
  coppice::system system{{.workers = 2}};
  outside test{system};
  auto gate = std::make_shared<gated::gate>();
  const auto at = system.spawn<gated>({.id = "gated", .capacity = 2}, gate);
  test.send(at, noted{0});
  REQUIRE(eventually([&] { return gate->entered.load(); }));
  test.send(at, noted{1});
  test.send(at, noted{2});
  const auto full = test.room(at, 10ms);
  REQUIRE_FALSE(full);
  CHECK(full.error().code() == errc::timeout);
  std::thread opens{[&] { gate->open = true; }};
  CHECK(test.room(at, 30s));
  CHECK(gate->handled == 3);
  opens.join();
  const auto nobody = test.room(ref<noted>{}, 1s);
  REQUIRE_FALSE(nobody);
  CHECK(nobody.error().code() == errc::gone);
}

TEST_CASE("a thousand answers that come too late are freed") {
  coppice::system system{{.workers = 2}};
  const auto at = system.spawn<desk>({.id = "desk"});
  std::vector<std::thread> threads;
  for (int t = 0; t < 4; ++t)
    threads.emplace_back([&, handle = outside{system}]() mutable {
      for (int i = 0; i < 250; ++i) {
        const auto answer = handle.ask(at, twice{i}, 0ms);  // answered or not: either is fine
        if (answer) CHECK(*answer->value == 2 * i);
      }
    });
  for (auto& t : threads) t.join();
}

TEST_CASE("a thread that waits for an answer is answered when the system stops") {
  auto system = std::make_unique<coppice::system>(coppice::system_options{.workers = 2});
  outside test{*system};
  errc outcome{};
  std::thread asks;
  {
    const auto at = system->spawn<desk>({.id = "desk"});
    asks = std::thread{[&, at] { outcome = code(test.ask(at, later{1, 600'000}, 600s)); }};
    REQUIRE(eventually([&] { return coppice::detail_ref::get(at)->handled() == 1; }));
  }
  CHECK(system->stop(2s).empty());
  asks.join();
  CHECK((outcome == errc::crashed || outcome == errc::gone));
}

// ---- exit signals ------------------------------------------------------------------------------

namespace {

/// What an actor that traps exits was told, and what others have seen of it.
struct told {
  std::mutex guard;
  std::vector<std::string> lines;
  void add(std::string line) {
    std::lock_guard lock{guard};
    lines.push_back(std::move(line));
  }
  std::vector<std::string> all() {
    std::lock_guard lock{guard};
    return lines;
  }
};
using told_ptr = std::shared_ptr<told>;

class trapping : public coppice::actor<noted, coppice::exit_signal> {
 public:
  trapping(told_ptr to, bool traps) : to_(std::move(to)) { trap_exits(traps); }
  void on(const noted& n) { to_->add("event " + std::to_string(n.number)); }
  void on(const coppice::exit_signal& s) {
    to_->add(s.reason.text() + " from '" + s.path + "'" + (s.linked ? " linked" : ""));
  }
  void stopping(const exit_reason& why) { to_->add("stopping: " + why.text()); }

 private:
  told_ptr to_;
};

class watching : public coppice::actor<coppice::ended> {
 public:
  watching(told_ptr to, ref<noted> of) : to_(std::move(to)) { watch(of); }
  void on(const coppice::ended& e) { to_->add("ended: " + e.reason.text()); }

 private:
  told_ptr to_;
};

struct signalled {
  explicit signalled(bool traps)
      : at(system.spawn<trapping>({.id = "at"}, mine, traps)),
        watcher(system.spawn<watching>({.id = "watcher"}, seen, at)) {
    REQUIRE(test.room(at, 30s));
    REQUIRE(test.room(watcher, 30s));
    REQUIRE(test.room(at, 30s));  // the watch itself
  }
  told_ptr mine = std::make_shared<told>(), seen = std::make_shared<told>();
  coppice::system system{{.workers = 2}};
  outside test{system};
  ref<noted> at;
  ref<> watcher;
};

}  // namespace

TEST_CASE("an exit signal from outside reaches an actor that traps exits, behind earlier events") {
  signalled s{true};
  s.test.send(s.at, noted{1});
  s.test.exit(s.at, exit_reason::failed("enough"));
  s.test.exit(s.at, exit_reason::normal());
  REQUIRE(eventually([&] { return s.mine->all().size() == 3; }));
  const auto lines = s.mine->all();
  CHECK(lines[0] == "event 1");
  CHECK(lines[1] == "failed: enough from ''");
  CHECK(lines[2] == "normal from ''");
  CHECK(s.seen->all().empty());
}

TEST_CASE("an exit signal from outside ends an actor that does not trap, unless it is normal") {
  signalled s{false};
  s.test.exit(s.at, exit_reason::normal());
  CHECK(s.test.room(s.at, 30s));
  CHECK(s.seen->all().empty());
  s.test.exit(s.at, exit_reason::failed("enough"));
  REQUIRE(eventually([&] { return !s.seen->all().empty(); }));
  CHECK(s.seen->all()[0] == "ended: failed: enough");
  s.test.exit(s.at, exit_reason::kill());  // to an address that has ended, and to nobody
  s.test.exit(ref<noted>{}, exit_reason::kill());
}

TEST_CASE("a kill from outside cannot be trapped, and ends with killed") {
  signalled s{true};
  s.test.exit(s.at, exit_reason::kill());
  REQUIRE(eventually([&] { return !s.seen->all().empty(); }));
  CHECK(s.seen->all()[0] == "ended: killed");
  CHECK(s.mine->all().empty());
}

// ---- waits without an end ----------------------------------------------------------------------

namespace {

/// Needs a while to stop.
class careful : public coppice::actor<noted> {
 public:
  explicit careful(told_ptr to) : to_(std::move(to)) {}
  void on(const noted&) {}
  coppice::task<> stopping(const exit_reason&) {
    auto tidying = pause(50ms);
    co_await tidying;
    to_->add("tidy");
  }

 private:
  told_ptr to_;
};

}  // namespace

TEST_CASE("whoever waits for the longest time there is waits") {
  using std::chrono::milliseconds;
  for (const milliseconds endless :
       {milliseconds{std::chrono::hours{24} * 365 * 400}, milliseconds::max()}) {
    CAPTURE(endless.count());
    const auto told_by = std::make_shared<told>();
    coppice::system system{{.workers = 2}};
    outside test{system};
    const auto at = system.spawn<desk>({.id = "desk"});
    const auto answer = test.ask(at, later{4, 50}, endless);
    REQUIRE(answer);
    CHECK(*answer->value == 8);
    CHECK(test.room(at, endless));
    CHECK(test.probe(at, endless));
    system.spawn<careful>({.id = "careful"}, told_by);
    CHECK(system.stop(endless).empty());
    CHECK(told_by->all() == std::vector<std::string>{"tidy"});
  }
}

// ---- bytes -------------------------------------------------------------------------------------

namespace {

struct letter {
  std::string text;
};
class reader : public coppice::actor<letter> {
 public:
  void on(const letter&) {}
};

}  // namespace

TEST_CASE("a spawned actor's events take no more bytes than its own bound") {
  coppice::system system{{.workers = 1}};
  outside test{system};
  const auto small = system.spawn<reader>({.id = "small", .mailbox_bytes = 100'000});
  const auto other = system.spawn<reader>({.id = "other"});
  for (const ref<letter>& to : {small, other}) {
    test.suspend(to);
    CHECK(test.offer(to, letter{std::string(90'000, 'x')}));
  }
  const auto refused = test.offer(small, letter{std::string(90'000, 'x')});
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code() == errc::overloaded);
  CHECK(test.offer(other, letter{std::string(90'000, 'x')}));
}
