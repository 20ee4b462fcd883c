// SPDX-License-Identifier: BSD-3-Clause
#include "puppet.hpp"

#include <coppice/actors/reentrant.hpp>

#include <doctest/doctest.h>

using namespace coppice;
using namespace puppets;

namespace {

struct heartbeat {};

template <class Base>
struct gateway : Base {
  explicit gateway(int* count) : ticks(*count) { this->send_every(1s, heartbeat{}); }
  void on(const heartbeat&) { ++ticks; }
  task<number> on(const echo& e) {
    auto working = this->pause(std::chrono::milliseconds{e.n});
    co_await working;
    co_return number{};
  }
  int& ticks;
};
using mixed = gateway<actor<interleaved<echo>, heartbeat>>;
using reentrant = gateway<reentrant_actor<echo, heartbeat>>;

struct loaded {
  void load(const ref<echo>& to, int work_ms, std::chrono::seconds time) {
    for (const auto end = run.now() + time; run.now() < end; run.advance(100ms))
      run.begin_ask(to, echo{work_ms});
  }
  int ticks = 0;
  theatre run;
};

}  // namespace

TEST_CASE_FIXTURE(loaded, "a message that interleaved turns starve is reported once a minute") {
  const auto to = run.spawn<mixed>(&ticks);
  load(to, 200, 10s);
  CHECK(run.logged().empty());
  load(to, 200, 60s);
  CHECK(run.records_with("heartbeat") == 1);
  load(to, 200, 5s);
  CHECK(run.records_with("reentrant_actor") == 2);
  CHECK(ticks == 0);
}

TEST_CASE_FIXTURE(loaded, "short waits and reentrant actors cause no warning") {
  SUBCASE("with gaps") { load(run.spawn<mixed>(&ticks), 95, 40s); }
  SUBCASE("reentrant") { load(run.spawn<reentrant>(&ticks), 200, 40s); }
  CHECK(ticks == 39);
  CHECK(run.logged().empty());
}

TEST_CASE_FIXTURE(loaded, "a message that waits 10 s for the limit on turns is reported") {
  const auto to = run.spawn<reentrant>(&ticks);
  for (const int work_ms : {6'000, 20'000}) {
    CHECK(run.logged().empty());
    for (int i = 0; i < 1'500; ++i) run.begin_ask(to, echo{work_ms}, 1h);
    run.advance(15s);
  }
  CHECK(run.records_with("limit of 1000 open turns") == 1);
}
