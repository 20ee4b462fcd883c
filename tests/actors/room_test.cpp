// SPDX-License-Identifier: BSD-3-Clause
// What `room` waits for in an actor that postpones or interleaves messages.
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reentrant.hpp>
#include <coppice/actors/testing/executor.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <stdexcept>
#include <string>

using namespace coppice;
using namespace std::chrono_literals;
using millis = std::chrono::milliseconds;

namespace {

struct done {};
struct sample {
  std::string text{};
};
struct slow_job {
  millis takes;
};
struct hold_samples {
  bool is_on = true;
};
struct await_room {
  millis deadline = 5s;
  int samples = 1;  ///< sent before the wait
  std::size_t bytes = 0;  ///< of each
  using reply = done;
};
struct take_job {
  using reply = done;
};
struct call_producer {
  ref<await_room> producer;
  using reply = done;
};

template <template <class...> class Base>
class recorder : public Base<sample, slow_job, hold_samples, call_producer, take_job> {
 public:
  explicit recorder(int* samples) : samples_(*samples) { postpone<take_job>(*this, true); }
  done on(const take_job&) { return {}; }
  void on(const sample&) { ++samples_; }
  task<> on(const slow_job& job) {
    auto working = this->pause(job.takes);
    co_await working;
  }
  void on(const hold_samples& h) { postpone<sample>(*this, h.is_on); }
  task<result<done>> on(const call_producer& call) {
    auto asked = this->ask(call.producer, await_room{}, 10s);
    auto reply = co_await asked;
    co_return reply;
  }

 private:
  int& samples_;
};

class producer : public actor<await_room> {
 public:
  explicit producer(ref<sample> to) : to_(std::move(to)) {}
  task<result<done>> on(const await_room& x) {
    for (int i = 0; i < x.samples; ++i) send(to_, sample{std::string(x.bytes, 'x')});
    auto waiting = room(to_, x.deadline);
    const auto caught_up = co_await waiting;
    if (!caught_up) co_return caught_up.error();
    co_return done{};
  }

 private:
  const ref<sample> to_;
};

template <template <class...> class Base>
struct pair_of {
  explicit pair_of(const spawn_options& options = {.id = "recorder"})
      : to(run.system().spawn<recorder<Base>>(options, &samples)) {}

  int samples = 0;
  testing::executor run;
  typename recorder<Base>::address to;
  ref<await_room> from = run.system().spawn<producer>({.id = "producer"}, to);
};

}  // namespace

TEST_CASE_TEMPLATE("room waits for postponed messages only beyond their limits, and none is lost",
                   Pair, pair_of<actor>, pair_of<reentrant_actor>) {
  spawn_options options{.id = "recorder"};
  await_room batch{.samples = 5'000};  // two of them fit
  SUBCASE("the default capacity") {}
  SUBCASE("a capacity without the reserve") {
    options.capacity = 100;
    batch.samples = 50;
  }
  SUBCASE("mailbox_bytes") {
    options.mailbox_bytes = 1 << 20;
    batch = {.samples = 4, .bytes = 120'000};
  }
  Pair p{options};
  for (int round = 1; round <= 2; ++round) {
    p.run.send(p.to, hold_samples{});
    CHECK(p.run.ask(p.from, batch));
    CHECK(p.run.ask(p.from, batch));
    auto asked = p.run.begin_ask(p.from, batch);
    p.run.advance(1s);
    CHECK_FALSE(asked.ready());
    p.run.send(p.to, hold_samples{false});
    p.run.run_until_idle();
    CHECK(p.samples == round * 3 * batch.samples);
    CHECK(asked.take());
  }
}

TEST_CASE("a sender can await room before it sends the message that releases its batch") {
  pair_of<actor> p;
  p.run.send(p.to, hold_samples{});
  CHECK(p.run.ask(p.from, await_room{.samples = 100}));
  p.run.send(p.to, hold_samples{false});
  p.run.run_until_idle();
  CHECK(p.samples == 100);
}

TEST_CASE("room does not wait for another sender's postponed message") {
  pair_of<actor> p;
  p.run.send(p.to, hold_samples{});
  p.run.send(p.to, sample{});
  CHECK(p.run.ask(p.from, await_room{.samples = 0}));
}

TEST_CASE("after a wait for room, postponed messages exceed their capacity by at most one more") {
  pair_of<actor> p{{.id = "recorder", .capacity = 10}};
  p.run.send(p.to, hold_samples{});
  REQUIRE(p.run.ask(p.from, await_room{.samples = 4}));
  for (int i = 0; i < 30; ++i) {
    p.run.send(p.to, sample{});
    p.run.run_until_idle();
  }
  p.run.send(p.to, hold_samples{false});
  p.run.run_until_idle();
  CHECK(p.samples == 14);
}

TEST_CASE("room does not wait for the postponed requests of other callers") {
  pair_of<actor> p;
  auto idle_worker = p.run.begin_ask(p.to, take_job{}, 1h);
  CHECK(p.run.ask(p.from, await_room{}));
  CHECK_FALSE(idle_worker.ready());
}

TEST_CASE("a wait for room behind postponed messages ends at its deadline, or with the address") {
  pair_of<actor> p{{.id = "recorder", .capacity = 10}};
  p.run.send(p.to, hold_samples{});
  REQUIRE(p.run.ask(p.from, await_room{.samples = 8}));
  CHECK(p.run.ask(p.from, await_room{100ms, 8}).error().code() == errc::timeout);
  auto asked = p.run.begin_ask(p.from, await_room{});
  p.run.advance(1s);
  p.run.system().stop(p.to);
  p.run.run_until_idle();
  CHECK(asked.take().error().code() == errc::gone);
}

TEST_CASE("room waits for the turns that are open, and not for later ones") {
  pair_of<reentrant_actor> p;
  p.run.send(p.to, slow_job{300ms});
  p.run.send(p.to, slow_job{100ms});
  auto asked = p.run.begin_ask(p.from, await_room{});
  for (int i = 0; i < 5; ++i) {
    p.run.advance(50ms);
    p.run.send(p.to, slow_job{1h});
  }
  p.run.advance(45ms);
  CHECK_FALSE(asked.ready());
  p.run.advance(10ms);
  CHECK(asked.take());
}

TEST_CASE("a wait for room beside an open turn fails when the actor is killed") {
  pair_of<reentrant_actor> p;
  p.run.send(p.to, slow_job{1h});
  auto asked = p.run.begin_ask(p.from, await_room{1min}, 2min);
  p.run.advance(1ms);
  p.run.system().stop(p.to);
  p.run.advance(10s);
  CHECK(asked.take().error().code() == errc::gone);
}

TEST_CASE("room does not wait for the turn that awaits its sender") {
  pair_of<reentrant_actor> p;
  auto asked = p.run.begin_ask(p.to, call_producer{p.from});
  p.run.run_until_idle();
  CHECK(asked.take());
}
