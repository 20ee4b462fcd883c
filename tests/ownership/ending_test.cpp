// SPDX-License-Identifier: BSD-3-Clause
// A parent that stops while its children need it, and a parent's view of a child that ends.
#include "eventually.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reentrant.hpp>
#include <coppice/actors/reply_set.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/supervision/spawn_child.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;
using millis = std::chrono::milliseconds;

namespace {

struct work {
  millis takes = 100ms;
  using reply = done;
};
struct setting {
  using reply = done;
};
struct poll_forever {};
struct hold_settings {};

struct story {
  int hooks = 0, failed_polls = 0;
  std::vector<errc> replies;  ///< to the child's requests; zero: a success
};

class assistant : public actor<work, poll_forever> {
 public:
  assistant(ref<setting> parent, story* told) : parent_(std::move(parent)), told_(*told) {}
  task<result<done>> on(const work& w) {
    auto working = pause(w.takes);
    co_await working;
    auto asked = ask(parent_, setting{}, 30s);
    auto reply = co_await asked;
    told_.replies.push_back(reply ? errc{} : reply.error().code());
    co_return reply;
  }
  void on(const poll_forever&) {
    ask(parent_, setting{}, 30s).then([this](const result<done>& reply) {
      told_.failed_polls += reply ? 0 : 1;
    });
    send_after(5ms, poll_forever{});
  }
  void stopping(const exit_reason&) { ++told_.hooks; }

 private:
  const ref<setting> parent_;
  story& told_;
};

template <template <class...> class Base>
class coordinator : public Base<work, setting, poll_forever, hold_settings> {
 public:
  coordinator(story* told, bool flushes) : told_(*told), flushes_(flushes) {
    child_ = spawn_child<assistant>(*this, {}, this->self(), told).value();
  }
  /// With `flushes`, the parent does not wait for the work.
  task<result<done>> on(const work& w) {
    if (flushes_) {
      this->send(child_, w);
      co_return done{};
    }
    auto asked = this->ask(child_, w, 30s);
    auto reply = co_await asked;
    co_return reply;
  }
  task<done> on(const setting&) {
    auto reading = this->pause(10ms);
    co_await reading;
    co_return done{};
  }
  void on(const poll_forever& x) { this->send(child_, x); }
  void on(const hold_settings&) { postpone<setting>(*this, true); }
  task<> stopping(const exit_reason&) {
    if (flushes_) {
      auto waiting = this->room(child_, 30s);
      const auto caught_up = co_await waiting;
      CHECK(caught_up);
    }
    ++told_.hooks;
  }

 private:
  assistant::address child_;
  story& told_;
  const bool flushes_;
};

template <template <class...> class Base>
struct family {
  explicit family(bool flushes = false)
      : tree{run.system(), "app", [this, flushes](children& top) {
               parent = top.add<coordinator<Base>>("parent", &told, flushes);
             }} {
    run.advance(1ms);
  }
  millis stop() {
    const millis begin = run.now();
    tree.request_stop();
    while (!tree.ended() && run.now() < begin + 1min) run.advance(10ms);
    return run.now() - begin;
  }

  story told;
  typename coordinator<Base>::address parent;
  testing::executor run;
  supervised_tree tree;
};

}  // namespace

TEST_CASE("a stopping parent serves the interleaved requests that its turns wait for") {
  family<reentrant_actor> f;
  SUBCASE("alone") {}
  SUBCASE("while the child keeps overlapping turns open") { f.run.send(f.parent, poll_forever{}); }
  auto first = f.run.begin_ask(f.parent, work{}, 30s);
  auto second = f.run.begin_ask(f.parent, work{}, 30s);
  f.run.advance(10ms);
  CHECK(f.stop() < 300ms);
  CHECK(first.take());
  CHECK(second.take());
  CHECK(f.told.hooks == 2);
}

TEST_CASE("a stopping parent begins no request of other callers") {
  family<reentrant_actor> f;
  f.run.send(f.parent, work{});
  f.run.advance(10ms);
  f.tree.request_stop();
  f.run.advance(10ms);
  auto late = f.run.begin_ask(f.parent, setting{});
  f.stop();
  const result<done> reply = late.take();
  REQUIRE_FALSE(reply);
  CHECK(reply.error().not_executed());
}

TEST_CASE("before `stopping`, a parent refuses no request that its turns do not wait for") {
  family<actor> f;
  f.run.send(f.parent, poll_forever{});
  auto asked = f.run.begin_ask(f.parent, setting{});
  f.run.run_until_idle();
  f.stop();
  CHECK(asked.take());
  CHECK(f.told.failed_polls == 0);
}

TEST_CASE("a stopping parent refuses a child's request that it has postponed") {
  family<reentrant_actor> f;
  f.run.send(f.parent, hold_settings{});
  f.run.send(f.parent, work{});
  f.run.advance(200ms);
  CHECK(f.stop() < 50ms);
  CHECK(f.told.replies == std::vector{errc::cycle});
  CHECK(f.told.hooks == 2);
}

TEST_CASE_TEMPLATE("in `stopping`, a parent refuses its children's requests at once", Family,
                   family<actor>, family<reentrant_actor>) {
  Family f{true};
  for (int i = 0; i < 20; ++i) f.run.send(f.parent, work{10ms});
  f.run.advance(5ms);
  CHECK(f.stop() < 300ms);
  CHECK(f.told.replies == std::vector(20, errc::cycle));
  CHECK(f.told.hooks == 2);
}

// ---- a child that ends --------------------------------------------------------------------------

namespace {

struct hire {
  bool fails = false, links = false;
  coppice::restart restart = temporary;
  int count = 1;
};

/// Ends while it starts, unless it has been restarted.
class short_job : public actor<poll_forever> {
 public:
  explicit short_job(bool fails) : fails_(fails) {}
  void started() {
    if (incarnation() > 1) return;
    if (fails_) throw std::runtime_error{"no such file"};
    stop();
  }
  void on(const poll_forever&) {}

 private:
  const bool fails_;
};

struct exits {
  std::atomic<int> normal{0}, with_cause{0}, others{0};
};

struct hire_and_wait {};

class boss : public actor<hire, hire_and_wait, setting, ended> {
 public:
  explicit boss(exits* seen) : seen_(*seen) {}
  void on(const hire& h) {
    std::vector<short_job::address> all;
    all.reserve(static_cast<std::size_t>(h.count));
    for (int i = 0; i < h.count; ++i)
      all.push_back(spawn_child<short_job>(*this, {.restart = h.restart}, h.fails).value());
    for (const short_job::address& each : all)
      if (h.links) link(each);
      else watch(each);
  }
  task<> on(const hire_and_wait&) {
    const auto child = spawn_child<short_job>(*this, {.restart = permanent}, true).value();
    auto waiting = pause(100ms);
    co_await waiting;
    watch(child);
    link(child);
  }
  done on(const setting&) { return {}; }
  void on(const ended& e) {
    if (e.reason.what() == exit_reason::kind::normal) ++seen_.normal;
    else if (e.reason.text().find("no such file") != std::string::npos) ++seen_.with_cause;
    else ++seen_.others;
  }

 private:
  exits& seen_;
};

}  // namespace

TEST_CASE("a watch in the handler that spawns a child gets the reason of its failed start") {
  exits seen;
  testing::executor run;
  const auto parent = run.system().spawn<boss>({.id = "boss"}, &seen);
  run.send(parent, hire{.fails = true});
  run.send(parent, hire{.fails = true, .restart = permanent});
  run.send(parent, hire{});
  run.advance(1s);
  CHECK(seen.with_cause == 2);
  CHECK(seen.normal == 1);
  CHECK(seen.others == 0);
}

TEST_CASE("a link to a child that has ended already acts by the child's reason") {
  exits seen;
  testing::executor run;
  const auto parent = run.system().spawn<boss>({.id = "boss"}, &seen);
  run.send(parent, hire{.links = true});
  run.advance(1s);
  CHECK(run.ask(parent, setting{}));
  run.send(parent, hire{.fails = true, .links = true});
  run.advance(1s);
  CHECK_FALSE(run.ask(parent, setting{}));
}

TEST_CASE("a watch or link after an await does not learn of a child's earlier restart") {
  exits seen;
  testing::executor run;
  const auto parent = run.system().spawn<boss>({.id = "boss"}, &seen);
  run.send(parent, hire_and_wait{});
  run.advance(1s);
  CHECK(run.ask(parent, setting{}));
  CHECK(seen.with_cause == 0);
}

TEST_CASE("a parent learns each child's reason from eight workers" *
          doctest::test_suite("real_time")) {
  exits seen;
  actor_runtime system{{.workers = 8}};
  const auto parent = system.spawn<boss>({.id = "boss"}, &seen);
  outside{system}.send(parent, hire{.links = true, .count = 500});
  outside{system}.send(parent, hire{.count = 500});
  outside{system}.send(parent, hire{.fails = true, .count = 200});
  outside{system}.send(parent, hire{.fails = true, .restart = transient, .count = 200});
  REQUIRE(tools::eventually([&] { return seen.normal + seen.with_cause + seen.others >= 900; }));
  CHECK(seen.normal == 500);
  CHECK(seen.with_cause == 400);
}

namespace {

struct log_out {};

class login : public reentrant_actor<work, log_out> {
 public:
  task<done> on(const work& w) {
    auto working = pause(w.takes);
    co_await working;
    co_return done{};
  }
  void on(const log_out&) { stop(); }
};

class logins : public actor<work, log_out> {
 public:
  void on(const work& w, reply_slot<done> slot) { delegate(*this, child(), w, std::move(slot)); }
  void on(const log_out& x) { send(child(), x); }

 private:
  login::address child() {
    const login::address known = find_child<login>(*this, "ann");
    return known ? known : spawn_child<login>(*this, {.id = "ann"}).value();
  }
};

/// Takes the first of two replies, and pauses in that turn or in the next.
class broker : public actor<work, setting, poll_forever> {
 public:
  explicit broker(story* told) {
    slow_ = spawn_child<assistant>(*this, {}, self(), told).value();
    fast_ = spawn_child<login>(*this, {}).value();
  }
  task<done> on(const work& w) {
    {
      reply_set<done> replies{*this};
      replies.ask(fast_, work{10ms}, 1s);
      replies.ask(slow_, work{100ms}, 1s);
      auto waiting = replies.next();
      co_await waiting;
    }
    auto unrelated = pause(w.takes);
    co_await unrelated;
    co_return done{};
  }
  task<> on(const poll_forever&) {
    auto unrelated = pause(200ms);
    co_await unrelated;
  }
  done on(const setting&) { return {}; }

 private:
  ref<work> slow_, fast_;
};

}  // namespace

TEST_CASE("a temporary child's id is free from its call of stop") {
  testing::executor run;
  const auto parent = run.system().spawn<logins>({.id = "logins"});
  auto open = run.begin_ask(parent, work{});
  run.send(parent, log_out{});
  run.advance(10ms);
  CHECK(run.ask(parent, work{}));
  CHECK(open.take());
}

TEST_CASE("a request to a caller that has stopped waiting is no cycle") {
  story told;
  testing::executor run;
  const auto parent = run.system().spawn<broker>({.id = "broker"}, &told);
  SUBCASE("in a later turn") {
    run.send(parent, work{0ms});
    run.send(parent, poll_forever{});
  }
  SUBCASE("in the same turn") { run.send(parent, work{200ms}); }
  run.advance(1s);
  CHECK(told.replies == std::vector{errc{}});
}
