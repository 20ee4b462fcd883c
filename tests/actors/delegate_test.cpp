// SPDX-License-Identifier: BSD-3-Clause
#include "puppet.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/actors/testing/responder.hpp>

#include <doctest/doctest.h>

#include <optional>

using namespace coppice;
using namespace puppets;

namespace {

template <class E>
struct forwarder : actor<E> {
  explicit forwarder(ref<E> target) : to(std::move(target)) {}
  void on(E e, reply_slot<number> slot) { delegate(*this, to, std::move(e), std::move(slot)); }
  ref<E> to;
};

struct countdown : actor<echo> {
  void on(echo e, reply_slot<number> slot) {
    if (e.n == 0) return slot.answer(number{42});
    delegate(*this, self(), echo{e.n - 1}, std::move(slot));
  }
};

struct slot_holder : actor<echo> {
  explicit slot_holder(std::vector<std::int64_t>* to) : seen(*to) {}
  void on(echo e, reply_slot<number> slot) {
    if (e.n == 1) slot.answer(number{});
    if (e.n != 2) kept = std::move(slot);
    seen = {time_left(*this, 1min).count(), time_left(*this, *kept).count()};
  }
  std::vector<std::int64_t>& seen;
  std::optional<reply_slot<number>> kept;
};

struct forwarding {
  theatre run;
  testing::responder<echo> backend{run.system()};
  ref<echo> front = run.spawn<forwarder<echo>>(backend.address());
};

}  // namespace

TEST_CASE_FIXTURE(forwarding,
                  "a delegated reply reaches the caller after the forwarder has ended") {
  auto asked = run.begin_ask(front, echo{3});
  run.run_until_idle();
  run.kill(front);
  auto arrived = backend.next().value();
  arrived.slot.answer(number{arrived.event.n + 1});
  CHECK(asked.take().value().n == 4);
}

TEST_CASE_FIXTURE(forwarding, "a delegated request does not begin after the caller's deadline") {
  outside{run.system()}.suspend(backend.address());
  CHECK(code_of(run.ask(front, echo{}, 100ms)) == "timeout");
  run.advance(5ms);
  outside{run.system()}.resume(backend.address());
  run.run_until_idle();
  CHECK_FALSE(backend.next());
}

TEST_CASE_FIXTURE(forwarding, "a delegated error counts as the forwarder's own") {
  auto asked = run.begin_ask(front, echo{});
  run.run_until_idle();
  backend.next().value().slot.answer(retry_later("busy"));
  CHECK(asked.take().error().not_executed());
  run.kill(backend.address());
  for (const ref<echo>& to : {front, run.spawn<forwarder<echo>>(ref<echo>{})}) {
    const result<number> refused = run.ask(to, echo{});
    CHECK(code_of(refused) == "gone");
    CHECK_FALSE(refused.error().not_executed());
  }
}

TEST_CASE_FIXTURE(forwarding, "delegating a one-way message sends it") {
  run.send(front, echo{});
  run.send(run.spawn<forwarder<echo>>(ref<echo>{}), echo{});
  run.run_until_idle();
  CHECK_FALSE(backend.next().value().slot);
  CHECK(run.dead(dead_letter_reason::gone) == 1);
}

TEST_CASE("a cycle is detected across delegate, and the forwarder is not part of it") {
  theatre run;
  const auto caller = run.spawn();
  const auto back = run.spawn<forwarder<echo>>(ref<echo>{caller});
  const auto front = run.spawn<forwarder<play>>(ref<play>{run.spawn()});
  std::string got;
  const script calls_back = [&](puppet& me) -> task<> {
    auto asked = me.ask(back, echo{}, 1s);
    const auto reply = co_await asked;
    got = code_of(reply);
  };
  run.begin(caller, [&](puppet& me) -> task<> {
    auto asked = me.ask(front, play{calls_back}, 1s);
    const auto reply = co_await asked;
    got += ' ' + code_of(reply);
  });
  CHECK(got == "cycle ok");
}

TEST_CASE("a long chain of delegations needs no stack, and an endless one fails with limit") {
  theatre run;
  const auto loop = run.spawn<countdown>();
  CHECK(run.ask(loop, echo{100'000}).value().n == 42);
  CHECK(code_of(run.ask(loop, echo{-1})) == "limit");
}

TEST_CASE("time_left works in plain handlers and coroutines, and is at_most without a request") {
  theatre run;
  const auto a = run.spawn();
  std::vector<std::int64_t> seen;
  const step read = [&](puppet& me) { seen.push_back(time_left(me, 1s).count()); };
  CHECK(run.ask(a, act{read}, 300ms));
  CHECK(run.ask(a, act{read}, 5s));
  run.send(a, act{read});
  const script slow = [&](puppet& me) -> task<> {
    for (int i = 0; i < 2; ++i) {
      auto waiting = me.pause(199ms);
      co_await waiting;
      read(me);
    }
  };
  run.begin_ask(a, play{slow}, 300ms);
  run.advance(1s);
  CHECK(seen == std::vector<std::int64_t>{300, 1'000, 1'000, 100, 0});
}

TEST_CASE("time_left works in a handler that has given its slot away, and for a kept slot") {
  using times = std::vector<std::int64_t>;
  times seen;
  theatre run;
  const auto holder = run.spawn<slot_holder>(&seen);
  CHECK(run.ask(holder, echo{1}, 300ms));
  CHECK(seen == times{300, 0});
  run.begin_ask(holder, echo{0}, 300ms);
  run.advance(200ms);
  for (const std::int64_t left : {100, 0}) {
    run.send(holder, echo{2});
    run.advance(200ms);
    CHECK(seen == times{60'000, left});
  }
}
