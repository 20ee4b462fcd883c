// SPDX-License-Identifier: BSD-3-Clause
// What a durable actor says, and when: with a store that answers when it is told to.
#include "durable_stage.hpp"

#include <atomic>
#include <stdexcept>
#include <vector>

using namespace groups_tools;

namespace {

struct sum {
  int total = 0;
};
struct add {
  std::string to;
  int amount = 1;
  int crash_at = -1;  ///< when the total is this
  int wait_ms = 0;  ///< between the change and the answer
  static constexpr auto key = &add::to;
  using reply = sum;
};
struct peek {
  std::string at;
  static constexpr auto key = &peek::at;
  using reply = sum;
};
struct told {
  int total;
};
struct tell {
  std::string to;
  static constexpr auto key = &tell::to;
};

/// What the accounts have told others.
struct ear : coppice::actor<told> {
  explicit ear(std::vector<int>* all) : heard(all) {}
  void on(const told& t) { heard->push_back(t.total); }
  std::vector<int>* heard;
};

std::atomic<int> runs{0};

class account : public coppice::durable<sum, add, peek, tell> {
 public:
  explicit account(coppice::ref<told> to) : to_(std::move(to)) {}
  coppice::task<coppice::result<sum>> on(const add& a) {
    ++runs;
    sum& own = change();
    own.total += a.amount;
    if (a.wait_ms > 0) {
      auto waiting = pause(std::chrono::milliseconds{a.wait_ms});
      co_await waiting;
    }
    if (own.total == a.crash_at) throw std::runtime_error{"a crash"};
    co_return own;
  }
  sum on(const peek&) { return state(); }
  void on(const tell&) { send(to_, told{++change().total}); }

 private:
  coppice::ref<told> to_;
};

struct scene : stage {
  std::vector<int> heard;
  coppice::ref<add, peek, tell> accounts;
  scene() {
    runs = 0;
    const auto to = run.system().spawn<ear>({.id = "ear"}, &heard);
    plant([&, to](coppice::children& all) { accounts = all.keyed<account>("accounts", to); });
  }
  auto begin(add a) { return run.begin_ask(accounts, std::move(a), 60s); }
};

}  // namespace

TEST_CASE("nothing leaves before the state that it was said on is on the disk") {
  scene s;
  auto first = s.begin({"a"});
  s.run.run_until_idle();
  CHECK(s.store.waiting() == 1);
  CHECK_FALSE(first.answered());
  auto second = s.begin({"a"});
  auto look = s.run.begin_ask(s.accounts, peek{"a"}, 60s);
  s.run.send(s.accounts, tell{"a"});
  s.run.run_until_idle();
  // One commit at a time; the rest is in the next one.
  CHECK(s.store.waiting() == 1);
  s.store.write_next();
  s.run.run_until_idle();
  CHECK(first.take()->total == 1);
  CHECK_FALSE(second.answered());
  CHECK_FALSE(look.answered());
  CHECK(s.heard.empty());
  CHECK(s.store.waiting() == 1);
  s.store.write_next();
  s.run.run_until_idle();
  CHECK(second.take()->total == 2);
  CHECK(look.take()->total == 2);
  CHECK(s.heard == std::vector<int>{3});
  CHECK(s.store.waiting() == 0);
}

TEST_CASE("what a crash has taken along is handled again, in its order, and once") {
  for (const bool written : {false, true}) {
    CAPTURE(written);
    scene s;
    auto first = s.begin({"a"});
    s.run.run_until_idle();
    auto second = s.begin({"a", 10});
    auto third = s.begin({"a", 100, 111});
    auto fourth = s.begin({"a", 1000});
    s.run.run_until_idle();  // the third crashes; the commit of the first is on its way
    if (written) s.store.write_next();
    else s.store.fail_next();
    REQUIRE(s.until([&] { return s.store.waiting() > 0; }));
    s.store.write_always();
    REQUIRE(s.until([&] { return fourth.answered(); }));
    CHECK(first.take()->total == 1);
    CHECK(second.take()->total == 11);
    CHECK(third.take().error().code() == coppice::errc::crashed);
    CHECK(fourth.take()->total == 1011);
    CHECK(runs == (written ? 5 : 6));
  }
}

TEST_CASE("half a turn is never written") {
  scene s;
  auto first = s.begin({"a"});
  s.run.run_until_idle();
  auto second = s.begin({"a", 10, -1, 1000});
  s.run.advance(10ms);
  // While the second one waits, the first is written; its own change is not.
  s.store.write_next();
  s.run.advance(10ms);
  CHECK(first.take()->total == 1);
  CHECK(s.store.waiting() == 0);
  CHECK(s.store.all.read({{}, 9, "s/", "s0"}).rows.size() == 1);
  s.store.write_always();
  s.run.advance(2s);
  CHECK(second.take()->total == 11);
}

TEST_CASE("a full disk is tried again, and nobody is restarted for it") {
  scene s;
  auto first = s.begin({"a"});
  s.run.run_until_idle();
  for (int i = 0; i < 20; ++i) {
    REQUIRE(s.until([&] { return s.store.waiting() > 0; }));
    s.store.fail_next(coppice::errc::limit);
  }
  auto second = s.begin({"a"});
  s.store.write_always();
  REQUIRE(s.until([&] { return second.answered(); }));
  CHECK(first.take()->total == 1);
  CHECK(second.take()->total == 2);
  CHECK(runs == 2);
}

TEST_CASE("an actor goes on after it has had as many turns in hand as it may") {
  scene s;
  auto first = s.begin({"a"});
  s.run.run_until_idle();
  std::vector<coppice::testing::executor::question<peek>> looks;
  for (int i = 0; i < 10'050; ++i) {
    if (i % 1'000 == 0) s.run.run_until_idle();
    looks.push_back(s.run.begin_ask(s.accounts, peek{"a"}, 60s));
  }
  s.run.run_until_idle();
  s.store.write_always();
  REQUIRE(s.until([&] { return looks.back().answered(); }));
  CHECK(s.run.ask(s.accounts, add{"a"})->total == 2);
}
