// SPDX-License-Identifier: BSD-3-Clause
// The deadlines that are kept beside an actor's own do not keep an actor that has ended.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/supervision/spawn_child.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct query {
  using reply = done;
};
struct spawn_one {
  std::chrono::milliseconds start_deadline;
};

struct server : actor<query> {
  done on(const query&) { return {}; }
};

struct slow_starter : server {
  task<> started() {
    auto starting = pause(5ms);
    co_await starting;
  }
};

struct owner : actor<spawn_one> {
  void on(const spawn_one& next) {
    spawn_child<slow_starter>(*this, {.start_deadline = next.start_deadline}).value();
  }
};

}  // namespace

TEST_CASE("the deadlines of owned children have one entry, which ends with their parent") {
  testing::executor run;
  detail::clockwork& clock = detail::core_of(run.system()).clock;
  const auto parent = run.system().spawn<owner>({.id = "parent"});
  for (int hours = 10; hours > 0; --hours) run.send(parent, spawn_one{1h * hours});
  run.advance(1s);
  CHECK(clock.entries() <= 1);
  run.system().stop(parent);
  run.advance(1s);
  CHECK(clock.entries() == 0);
}

TEST_CASE("the clock does not keep an ended actor for its max_wait") {
  testing::executor run;
  ref<query> limited;
  supervised_tree tree{run.system(), "app", [&](children& all) {
                         limited = all.replicas<server>({.id = "pool", .max_wait = 1h});
                       }};
  run.advance(1s);
  REQUIRE(run.ask(limited, query{}));
  tree.request_stop();
  run.advance(1min);
  REQUIRE(tree.ended());
  CHECK(detail::core_of(run.system()).clock.entries() == 0);
}
