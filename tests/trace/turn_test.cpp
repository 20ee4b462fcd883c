// SPDX-License-Identifier: BSD-3-Clause
// Spans of turns on one node, in virtual time.
#include "spans.hpp"

#include <coppice/actors/testing/executor.hpp>
#include <coppice/actors/trace.hpp>
#include <coppice/supervision/children.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <optional>
#include <stdexcept>

using namespace coppice;
using namespace std::chrono_literals;
using traced::joined;

namespace {

struct work {
  int pause_ms = 0;
  int failures = 0;  ///< the first so many requests fail
  static constexpr bool idempotent = true;
  using reply = done;
};
struct poke {
  bool throws = false;
};
struct announce {
  static constexpr bool to_all = true;
};
struct defer {
  using reply = done;
};
struct spin {
  int left = 0;
};

struct worker : actor<work, poke, announce, defer, spin> {
  explicit worker(std::optional<reply_slot<done>>* kept) : kept_(kept) {}
  task<result<done>> on(const work& w) {
    auto waited = pause(std::chrono::milliseconds{w.pause_ms});
    co_await waited;
    if (failed_++ < w.failures) co_return error{errc::later, "not yet"};
    co_return done{};
  }
  void on(const poke& p) {
    if (p.throws) throw std::runtime_error{"poked too hard"};
  }
  void on(const announce&) {}
  void on(defer, reply_slot<done> slot) { kept_->emplace(std::move(slot)); }
  void on(const spin& s) {
    if (s.left > 0) send(self(), spin{s.left - 1});
  }

 private:
  std::optional<reply_slot<done>>* kept_;
  int failed_ = 0;
};

struct header {
  std::string text;
};
struct awaiting {
  work what{};
  using reply = header;
};
struct continuing {
  int pause_ms = 0;
};
struct scheduling {};
struct polling {
  int left = 0;
};

struct front : actor<awaiting, interleaved<continuing>, scheduling, polling> {
  explicit front(ref<work, poke> to) : to_(std::move(to)) {}
  task<header> on(const awaiting& a) {
    auto asked = ask(to_, a.what, 10s);
    const auto outcome = co_await asked;
    CHECK(outcome.has_value());
    send(to_, poke{});
    co_return header{traceparent(*this)};
  }
  void on(const continuing& c) {
    ask(to_, work{c.pause_ms}, 10s).then([this](const result<done>&) { send(to_, poke{}); });
  }
  void on(const polling& p) {
    if (p.left > 0)
      ask(to_, work{}, 10s).then([this, p](const result<done>&) { on(polling{p.left - 1}); });
  }
  void on(const scheduling&) { send_after(5ms, continuing{}); }

 private:
  ref<work, poke> to_;
};

struct office {
  explicit office(double sample = 1) : seen(traced::record(run.system(), sample)) {
    tree.emplace(run.system(), "o", [this](children& top) {
      single = top.add<worker>({.id = "worker", .capacity = 4}, &kept);
      entrance = top.add<front>("front", single);
      pool = top.replicas<worker>({.id = "pool", .replicas = 2}, &kept);
      guarded = top.guard({.id = "guard"}, ref<work, poke>{single});
    });
    run.run_until_idle();
  }
  std::string outline() {
    run.advance(5s);
    return joined(seen->outline());
  }

  std::optional<reply_slot<done>> kept;  // outlives the system
  testing::executor run;
  std::shared_ptr<traced::spans> seen;
  std::optional<supervised_tree> tree;
  worker::address single;
  front::address entrance;
  ref<work, announce> pool;
  ref<work, poke> guarded;
};

}  // namespace

TEST_CASE("a trace follows asks and sends, and a span includes its awaits") {
  office o;
  const auto before = o.run.wall_time();
  const header got = o.run.ask(o.entrance, awaiting{{50}}).value();
  CHECK(o.outline() ==
        joined({"awaiting /o/front", "awaiting>poke /o/worker", "awaiting>work /o/worker"}));
  const traced::span_record& root = o.seen->only("awaiting");
  CHECK(root.start == before);
  CHECK(root.duration == 51ms);
  CHECK(root.wait == 0ms);
  CHECK(root.actor_class.ends_with("front"));
  CHECK(got.text == detail::to_traceparent({root.trace, root.id, true}));
}

TEST_CASE("a span shows the time in the mailbox") {
  office o;
  o.run.send(o.single, work{30});
  o.run.send(o.single, poke{});
  o.run.advance(1s);
  CHECK(o.seen->only("poke").wait == 31ms);
  CHECK(o.seen->only("poke").duration == 31ms);
  CHECK_FALSE(o.seen->only("poke").trace == o.seen->only("work").trace);
}

TEST_CASE("continuations and interleaved turns stay in their own traces") {
  office o{0};
  {
    const auto scope = traced::caller(o.run.system(), traced::sampled_header);
    o.run.send(o.entrance, continuing{20});
  }
  o.run.send(o.entrance, awaiting{{5}});
  o.run.send(o.entrance, continuing{1});
  CHECK(o.outline() == joined({"?>continuing /o/front", "?>continuing>poke /o/worker",
                               "?>continuing>work /o/worker"}));
  CHECK(o.seen->only("continuing").parent == 0xbb);
  CHECK(o.seen->only("continuing").kind == detail::span_kind::server);
  CHECK(o.seen->only("work").kind == detail::span_kind::internal);
}

TEST_CASE("an unsampled context is passed on, and records nothing") {
  office o{0};
  const auto asked = [&o] {
    const auto scope = traced::caller(o.run.system(), traced::unsampled_header);
    return o.run.begin_ask(o.entrance, awaiting{});
  };
  auto question = asked();
  CHECK(o.outline().empty());
  CHECK(question.take().value().text == traced::unsampled_header);
  CHECK(o.run.ask(o.entrance, awaiting{}).value().text.empty());
}

TEST_CASE("a span has the outcome of its message") {
  office o;
  SUBCASE("an error") {
    REQUIRE_FALSE(o.run.ask(o.single, work{0, 1}));
    CHECK(o.outline() == "work /o/worker later\n");
    CHECK(o.seen->only("work").cause == "not yet");
  }
  SUBCASE("a crash") {
    o.run.send(o.single, poke{true});
    CHECK(o.outline() == "poke /o/worker crashed\n");
    CHECK(o.seen->only("poke").cause.find("poked too hard") != std::string::npos);
  }
  SUBCASE("a full mailbox") {
    for (int i = 0; i < 4; ++i) o.run.send(o.single, announce{});
    o.run.send(o.single, poke{});
    REQUIRE_FALSE(o.run.ask(o.single, work{}));
    CHECK(o.seen->only("poke").outcome == "overflow");
    CHECK(o.seen->only("work").outcome == "overloaded");
    CHECK(o.seen->only("work").actor == "/o/worker");
  }
}

TEST_CASE("a span lasts until its reply slot is answered") {
  office o;
  auto question = o.run.begin_ask(o.single, defer{});
  o.run.advance(70ms);
  CHECK(o.seen->all.empty());
  o.kept.reset();
  CHECK(o.seen->only("defer").duration == 70ms);
  CHECK(o.seen->only("defer").outcome == "unanswered");
  // This one ends after the system, which the sanitizers check.
  question = o.run.begin_ask(o.single, defer{});
  o.run.run_until_idle();
}

TEST_CASE("a group adds no span, and each copy of a broadcast gets one") {
  office o;
  o.run.send(o.pool, announce{});
  CHECK(o.outline() == joined({"announce /o/pool/1", "announce /o/pool/2"}));
  CHECK(o.seen->all.at(0).trace == o.seen->all.at(1).trace);
}

TEST_CASE("a guard's attempts are children of its span") {
  office o;
  REQUIRE(o.run.ask(o.guarded, work{0, 1}));
  o.run.send(o.guarded, poke{});
  CHECK(o.outline() == joined({"poke /o/worker", "work /o/guard", "work>work /o/worker",
                               "work>work /o/worker later"}));
}

TEST_CASE("a trace does not go on forever") {
  office o;
  SUBCASE("through timers") {
    o.run.send(o.entrance, scheduling{});
    CHECK(o.outline() == "scheduling /o/front\n");
  }
  SUBCASE("in continuations") {
    o.run.send(o.entrance, polling{1'200});
    o.run.advance(5s);
    CHECK(o.seen->all.size() == 1 + detail::trace_span::max_children);
  }
  SUBCASE("in a loop") {
    o.run.send(o.single, spin{1'000});
    o.run.run_until_idle();
    CHECK(o.seen->all.size() == detail::max_trace_depth);
  }
}

TEST_CASE("coppice_turn_seconds includes awaits, also without tracing") {
  office o{0};
  for (int i = 0; i < 10; ++i) {
    o.run.advance(2ms);
    REQUIRE(o.run.ask(o.single, work{49}));
  }
  const auto value = [&o](const char* name) {
    return detail::core_of(o.run.system())
        .metrics.value(name, {{"class", detail::actor_type_of<worker>.name}})
        .value_or(0);
  };
  CHECK(value("coppice_turn_seconds_count") == 10);
  CHECK(value("coppice_turn_seconds_sum") == doctest::Approx(0.5));
  CHECK(o.seen->all.empty());
}
