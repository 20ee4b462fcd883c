// SPDX-License-Identifier: BSD-3-Clause
// What `room` waits for in an actor that postpones or interleaves messages.
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reentrant.hpp>
#include <coppice/actors/testing/executor.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <stdexcept>

using namespace coppice;
using namespace std::chrono_literals;
using millis = std::chrono::milliseconds;

namespace {

struct done {};
struct sample {};
struct slow_job {
  millis takes;
};
struct hold_samples {
  bool is_on = true;
};
struct await_room {
  millis deadline = 5s;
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
    send(to_, sample{});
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
  int samples = 0;
  testing::executor run;
  typename recorder<Base>::address to =
      run.system().spawn<recorder<Base>>({.id = "recorder"}, &samples);
  ref<await_room> from = run.system().spawn<producer>({.id = "producer"}, to);
};

}  // namespace

TEST_CASE_TEMPLATE("room waits for earlier postponed messages", Pair, pair_of<actor>,
                   pair_of<reentrant_actor>) {
  Pair p;
  p.run.send(p.to, hold_samples{});
  auto asked = p.run.begin_ask(p.from, await_room{});
  p.run.advance(1s);
  CHECK_FALSE(asked.ready());
  p.run.send(p.to, hold_samples{false});
  p.run.run_until_idle();
  CHECK(p.samples == 1);
  CHECK(asked.take());
}

TEST_CASE("room does not wait for the postponed requests of other callers") {
  pair_of<actor> p;
  auto idle_worker = p.run.begin_ask(p.to, take_job{}, 1h);
  CHECK(p.run.ask(p.from, await_room{}));
  CHECK_FALSE(idle_worker.ready());
}

TEST_CASE("a wait for room behind postponed messages ends at its deadline, or with the address") {
  pair_of<actor> p;
  p.run.send(p.to, hold_samples{});
  CHECK(p.run.ask(p.from, await_room{100ms}).error().code() == errc::timeout);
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
