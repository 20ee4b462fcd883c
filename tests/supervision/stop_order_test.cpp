// SPDX-License-Identifier: BSD-3-Clause
// A graceful stop goes behind the messages that are in the mailbox when the stop begins.
#include <coppice/actors/actor.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/supervision/spawn_child.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <optional>
#include <stdexcept>
#include <utility>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

using millis = std::chrono::milliseconds;

enum class sequel : std::uint8_t { none, sends_another, stops_itself, crashes };
struct line {
  millis takes{2};
  sequel then = sequel::none;
  bool is_optional = false;  ///< the handler skips it once the actor is told to stop
};
struct dismiss {};

struct tally {
  int starts = 0, written = 0, skipped = 0;
  std::optional<int> written_at_stopping{};  ///< of the first incarnation
};

class writer : public actor<line> {
 public:
  explicit writer(tally* counts) : counts_(*counts) { ++counts_.starts; }
  void stopping(const exit_reason&) {
    if (!counts_.written_at_stopping) counts_.written_at_stopping = counts_.written;
  }
  task<> on(const line& l) {
    if (l.is_optional && stop_token().stop_requested()) {
      ++counts_.skipped;
      co_return;
    }
    auto writing = pause(l.takes);
    co_await writing;
    ++counts_.written;
    if (l.then == sequel::sends_another) send(self(), l);
    if (l.then == sequel::stops_itself) stop();
    if (l.then == sequel::crashes) throw std::runtime_error{"the disk is full"};
  }

 private:
  tally& counts_;
};

/// Sends its last lines when it is told to stop.
class flusher : public actor<> {
 public:
  explicit flusher(ref<line> to) : to_(std::move(to)) {}
  void stopping(const exit_reason&) {
    for (int i = 0; i < 20; ++i) send(to_, line{});
  }

 private:
  const ref<line> to_;
};

/// Passes each line on to its child.
class employer : public actor<line, dismiss> {
 public:
  explicit employer(tally* counts)
      : child_(spawn_child<writer>(*this, {.id = "writer"}, counts).value()) {}
  void on(const line& l) { send(child_, l); }
  void on(const dismiss&) { stop_child(*this, "writer"); }

 private:
  const ref<line> child_;
};

struct office {
  void open(const children::builder& build) {
    tree.emplace(run.system(), "app", build);
    run.run_until_idle();
  }
  void open_with_writer(const child_options& options = {.id = "writer"}) {
    open([this, options](children& top) { to = top.add<writer>(options, &counts); });
  }
  void send_lines(int count, const line& each = {}) {
    for (int i = 0; i < count; ++i) run.send(to, each);
    run.run_until_idle();
  }
  /// Returns how long the tree has taken to stop.
  millis stop() {
    const millis began = run.now();
    tree->request_stop();
    while (!tree->ended() && run.now() < began + 30s) run.advance(1ms);
    REQUIRE(tree->ended());
    return run.now() - began;
  }

  tally counts;
  testing::executor run;
  std::optional<supervised_tree> tree;
  ref<line> to;
};

}  // namespace

TEST_CASE("an actor handles its mailbox before its supervisor's stop runs its stopping hook") {
  office o;
  o.open_with_writer();
  o.send_lines(100);
  o.stop();
  CHECK(o.counts.written_at_stopping.value() == 100);
}

TEST_CASE("an actor with an empty mailbox stops at once") {
  office o;
  o.open_with_writer();
  o.send_lines(100);
  o.run.advance(1s);
  CHECK(o.stop() <= 1ms);
  CHECK(o.counts.written == 100);
}

TEST_CASE("an earlier sibling handles the messages that an actor sends in its stopping hook") {
  office o;
  o.open(
      [&o](children& top) { top.add<flusher>("flusher", top.add<writer>("writer", &o.counts)); });
  o.stop();
  CHECK(o.counts.written == 20);
}

TEST_CASE("a replica handles its mailbox before it stops") {
  office o;
  o.open([&o](children& top) { o.to = top.replicas<writer>({.id = "writers"}, &o.counts); });
  o.send_lines(100);
  o.stop();
  CHECK(o.counts.written == 100);
}

TEST_CASE("messages that arrive after a stop has begun do not extend it") {
  office o;
  o.open_with_writer();
  o.send_lines(10, {.takes = 10ms, .then = sequel::sends_another});
  CHECK(o.stop() < 150ms);
  CHECK(o.counts.written == 10);
}

TEST_CASE("a backlog gets half of the shutdown time, and the stopping hook still runs") {
  office o;
  o.open_with_writer({.id = "writer", .shutdown = 2s});
  o.send_lines(1'000, {.takes = 100ms});
  const millis took = o.stop();
  CHECK(took >= 900ms);
  CHECK(took <= 1'150ms);  // with the handler that runs when the time is up
  CHECK(o.counts.written_at_stopping.has_value());
}

TEST_CASE("a handler can skip its backlog during a stop by checking its stop token") {
  office o;
  o.open_with_writer();
  o.send_lines(100, {.takes = 100ms, .is_optional = true});
  CHECK(o.stop() < 200ms);
  CHECK(o.counts.skipped == 99);
}

TEST_CASE("an owned child handles its mailbox before it stops") {
  office o;
  ref<dismiss> parent;
  o.open([&](children& top) {
    const auto added = top.add<employer>("employer", &o.counts);
    o.to = added;
    parent = added;
  });
  o.send_lines(100);
  SUBCASE("at stop_child") {
    o.run.send(parent, dismiss{});
    o.run.advance(1s);
  }
  SUBCASE("with its parent") { o.stop(); }
  CHECK(o.counts.written_at_stopping.value() == 100);
}

TEST_CASE("an actor's own stop does not wait for its mailbox") {
  office o;
  o.open_with_writer({.id = "writer", .restart = temporary});
  o.send_lines(1, {.then = sequel::stops_itself});
  o.send_lines(100);
  o.run.advance(1s);
  CHECK(o.counts.written == 1);
}

TEST_CASE("a restart with a crashed sibling does not wait for the mailbox") {
  office o;
  tally of_sibling;
  ref<line> sibling;
  o.open([&](children& top) {
    top.strategy(one_for_all);
    sibling = top.add<writer>("sibling", &of_sibling);
    o.to = top.add<writer>("writer", &o.counts);
  });
  o.send_lines(100, {.takes = 10ms});
  o.run.send(sibling, line{.then = sequel::crashes});
  o.run.advance(50ms);
  CHECK(o.counts.starts == 2);
  CHECK(o.counts.written_at_stopping.value() == 1);
  o.stop();
}
