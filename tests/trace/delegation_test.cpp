// SPDX-License-Identifier: BSD-3-Clause
#include "spans.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/actors/reply_set.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/supervision/calls.hpp>

#include <optional>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct gather {
  using reply = done;
};
struct fetch {
  using reply = done;
};
struct load {
  using reply = done;
};
struct wake_up {};

struct sleeper : actor<load, wake_up> {
  sleeper() {
    postpone<load>(*this, true);
    send_after(1s, wake_up{});
  }
  void on(const wake_up&) { postpone<load>(*this, false); }
  done on(const load&) { return {}; }
};

/// Delegates in a later turn, which has no trace.
struct late_relay : actor<fetch, wake_up> {
  explicit late_relay(ref<load> target) : to(std::move(target)) {}
  void on(fetch, reply_slot<done> slot) {
    kept = std::move(slot);
    send_after(1ms, wake_up{});
  }
  void on(const wake_up&) { delegate(*this, to, load{}, std::move(*kept)); }
  ref<load> to;
  std::optional<reply_slot<done>> kept;
};

struct gatherer : actor<gather> {
  explicit gatherer(ref<fetch> target) : to(std::move(target)) {}
  task<done> on(const gather&) {
    reply_set<done> replies{*this, 1};
    for (int i = 0; i < 2; ++i) replies.ask(to, fetch{}, 5s);
    auto waiting = replies.all();
    co_await waiting;
    co_return done{};
  }
  ref<fetch> to;
};

}  // namespace

TEST_CASE("a trace follows queued, delegated and postponed requests") {
  testing::executor run;
  const auto seen = traced::record(run.system(), 1);
  const auto relay =
      run.system().spawn<late_relay>({.id = "r"}, run.system().spawn<sleeper>({.id = "s"}));
  REQUIRE(run.ask(run.system().spawn<gatherer>({.id = "g"}, relay), gather{}));
  CHECK(traced::joined(seen->outline()) ==
        traced::joined({"gather /g", "gather>fetch /r", "gather>fetch /r", "gather>fetch>load /s",
                        "gather>fetch>load /s"}));
}
