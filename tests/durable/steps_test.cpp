// SPDX-License-Identifier: BSD-3-Clause
// A turn that is kept in steps, answers from what the store has, and a full disk meanwhile.
#include "durable_stage.hpp"

#include <coppice/runtime/durable/commit.hpp>

#include <stdexcept>
#include <vector>

using namespace groups_tools;

namespace {

struct progress {
  int begun = 0, done = 0;
};
struct lead {
  std::string through;
  int wait_ms = 0;
  bool saves = true;
  int crash_when_begun = -1;
  static constexpr auto key = &lead::through;
  using reply = progress;
};
struct look_at {
  std::string which;
  static constexpr auto key = &look_at::which;
  static constexpr bool allow_stale_read = true;
  using reply = progress;
};
struct spoil {
  std::string which;
  static constexpr auto key = &spoil::which;
  static constexpr bool allow_stale_read = true;
  using reply = progress;
};

class order : public coppice::durable<progress, lead, look_at, spoil> {
 public:
  coppice::task<progress> on(const lead& l) {
    const int at = ++change().begun;
    if (l.saves) {
      auto committed = commit(*this);
      co_await committed;
    }
    auto working = pause(std::chrono::milliseconds{l.wait_ms});
    co_await working;
    if (at == l.crash_when_begun) throw std::runtime_error{"a crash"};
    ++change().done;
    co_return state();
  }
  progress on(const look_at&) { return state(); }
  progress on(const spoil&) {
    ++change().done;
    return state();
  }
};

struct scene : stage {
  coppice::ref<lead, look_at, spoil> orders;
  scene() {
    plant([&](coppice::children& all) { orders = all.keyed<order>("orders"); });
  }
  auto begin(lead l) { return run.begin_ask(orders, std::move(l), 60s); }
};

}  // namespace

TEST_CASE("what a turn has saved stays, whatever becomes of the rest") {
  scene s;
  s.store.holds = false;
  const auto failed = s.run.ask(s.orders, lead{"a", 5, true, 1});
  CHECK(failed.error().code() == coppice::errc::crashed);
  const auto next = s.run.ask(s.orders, lead{"a", 5});
  REQUIRE(next);
  CHECK(next->begun == 2);
  CHECK(next->done == 1);
  // And without that nothing does.
  CHECK_FALSE(s.run.ask(s.orders, lead{"a", 5, false, 3}));
  CHECK(s.run.ask(s.orders, look_at{"a"})->begun == 2);
}

TEST_CASE("a turn goes on when what it saves is on the disk") {
  scene s;
  auto asked = s.begin({"a", 0});
  s.run.advance(50ms);
  CHECK(s.store.waiting() == 1);
  CHECK_FALSE(asked.answered());
  s.store.write_next();
  s.run.advance(5ms);
  CHECK(s.store.waiting() == 1);
  s.store.write_next();
  s.run.advance(5ms);
  REQUIRE(asked.answered());
  CHECK(asked.take()->done == 1);
}

TEST_CASE("an event that may be old is answered from what the store has, also when that is away") {
  scene s;
  s.store.holds = false;
  REQUIRE(s.run.ask(s.orders, lead{"a", 0}));
  s.store.holds = true;
  auto later = s.begin({"a", 0, false});
  s.run.advance(5ms);
  CHECK(s.store.waiting() == 1);
  auto old = s.run.begin_ask(s.orders, look_at{"a"}, 60s);
  s.run.run_until_idle();
  REQUIRE(old.answered());
  CHECK(old.take()->done == 1);
  CHECK_FALSE(later.answered());
  s.store.write_next();
  s.run.run_until_idle();
  CHECK(later.take()->done == 2);
  CHECK(s.run.ask(s.orders, look_at{"a"})->done == 2);
  // Such an answer changes nothing: that is a crash, as any other mistake.
  const auto wrong = s.run.ask(s.orders, spoil{"a"});
  CHECK(wrong.error().code() == coppice::errc::crashed);
  s.store.write_always();
  CHECK(s.run.ask(s.orders, look_at{"a"}, 60s)->done == 2);
}

TEST_CASE("a full disk begins no turn again that waits meanwhile") {
  scene s;
  auto first = s.begin({"a", 0, false});
  s.run.advance(5ms);
  REQUIRE(s.store.waiting() == 1);
  auto second = s.begin({"a", 300, false});
  s.run.advance(5ms);
  for (int i = 0; i < 3; ++i) {
    REQUIRE(s.until([&] { return s.store.waiting() > 0; }));
    s.store.fail_next(coppice::errc::limit);
  }
  s.store.write_always();
  REQUIRE(s.until([&] { return second.answered(); }));
  CHECK(first.take()->begun == 1);
  CHECK(second.take()->begun == 2);
}
