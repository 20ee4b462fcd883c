// SPDX-License-Identifier: BSD-3-Clause
// Whether a slow handler is itself to blame, or its thread only waits for a core.
#include <coppice/actors/caf/stall_meter_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <optional>

namespace stall_meter_test {

using namespace std::chrono_literals;
using coppice::detail::stall_meter;
using coppice::detail::thread_usage;
using std::chrono::milliseconds;

/// A handler's thread, as the kernel records it, and a clock thread that checks it each
/// millisecond. The stall limit is 100 ms.
class watched_thread {
 public:
  explicit watched_thread(bool may_block = false) : meter(100ms, may_block) {}

  void runs(milliseconds time) { pass(time, state::running); }
  void blocks(milliseconds time) { pass(time, state::blocked); }
  void waits_for_core(milliseconds time) { pass(time, state::waiting); }

  stall_meter meter;
  bool is_checked = true;  ///< false: the clock thread gets no core either
  bool has_run_delay = true;
  int samples = 0;

 private:
  enum class state { running, blocked, waiting };

  void pass(milliseconds time, state how) {
    for (; time > 0ms; --time) {
      ++now_;
      if (how == state::waiting) {
        ++current_wait_;
      } else if (current_wait_ > 0ms) {
        usage_.run_delay += current_wait_;
        usage_.cpu += 1us;
        current_wait_ = 0ms;
      }
      if (how == state::running) usage_.cpu += 1ms;
      usage_.before = usage_.after = now_;
      usage_.is_runnable = how != state::blocked;
      if (!is_checked || !meter.needs_sample(now_)) continue;
      ++samples;
      meter.on_sample(now_, has_run_delay ? std::optional{usage_} : std::nullopt);
    }
  }

  milliseconds now_{}, current_wait_{};
  thread_usage usage_;
};

TEST_CASE("a handler that loops or blocks stalls at the limit, and is then no longer sampled") {
  for (const auto spends : {&watched_thread::runs, &watched_thread::blocks}) {
    watched_thread thread;
    (thread.*spends)(24ms);
    CHECK(thread.samples == 0);
    (thread.*spends)(75ms);
    CHECK_FALSE(thread.meter.is_stalled());
    (thread.*spends)(1ms);
    CHECK(thread.meter.is_stalled());
    (thread.*spends)(1s);
    CHECK_FALSE(thread.meter.is_starved());
    CHECK(thread.samples == 4);
  }
}

TEST_CASE("a handler whose thread waits for a core is starved, and never stalls") {
  watched_thread thread;
  thread.waits_for_core(99ms);
  CHECK_FALSE(thread.meter.is_starved());
  thread.waits_for_core(1ms);
  CHECK(thread.meter.is_starved());
  thread.waits_for_core(10s);
  thread.runs(30ms);
  CHECK_FALSE(thread.meter.is_stalled());
}

TEST_CASE("a handler that loops with a tenth of a core stalls once it has used the limit") {
  watched_thread thread;
  const auto gets_share = [&thread](int times) {
    for (; times > 0; --times) {
      thread.waits_for_core(45ms);
      thread.runs(5ms);
    }
  };
  gets_share(14);
  CHECK(thread.meter.is_starved());
  gets_share(2);
  CHECK(thread.meter.is_stalled());
}

TEST_CASE("a handler that loops with half a core stalls, and is never starved") {
  watched_thread thread;
  for (int slice = 0; slice < 20; ++slice) {
    thread.waits_for_core(5ms);
    thread.runs(5ms);
    REQUIRE_FALSE(thread.meter.is_starved());
  }
  CHECK(thread.meter.is_stalled());
}

TEST_CASE("a starved handler that then blocks stalls") {
  watched_thread thread;
  thread.runs(25ms);
  thread.waits_for_core(500ms);
  thread.blocks(70ms);
  CHECK_FALSE(thread.meter.is_stalled());
  thread.blocks(5ms);
  CHECK(thread.meter.is_stalled());
}

TEST_CASE("a starved handler that polls stalls, although no sample finds it asleep") {
  watched_thread thread;
  for (int poll = 0; poll < 60; ++poll) {
    thread.is_checked = false;
    thread.blocks(2ms);
    thread.is_checked = true;
    thread.waits_for_core(30ms);
  }
  CHECK(thread.meter.is_stalled());
}

TEST_CASE("a CPU quota that also stops the clock thread is starvation") {
  watched_thread thread;
  for (int period = 0; period < 4; ++period) {
    thread.is_checked = false;
    thread.waits_for_core(90ms);
    thread.is_checked = true;
    thread.runs(10ms);
    REQUIRE_FALSE(thread.meter.is_stalled());
  }
  CHECK(thread.meter.is_starved());
}

TEST_CASE("a short handler in a process that was paused is neither stalled nor starved") {
  watched_thread thread;
  thread.is_checked = false;
  thread.blocks(3s);
  thread.is_checked = true;
  thread.runs(5ms);
  CHECK(thread.samples == 1);
  CHECK_FALSE(thread.meter.is_stalled());
  CHECK_FALSE(thread.meter.is_starved());
}

TEST_CASE("the time in which the sampling thread is preempted does not count against a handler") {
  stall_meter meter{100ms, false};
  meter.on_sample(225ms, thread_usage{.before = 25ms, .after = 225ms, .run_delay = 200ms});
  meter.on_sample(450ms, thread_usage{.before = 250ms, .after = 450ms, .run_delay = 200ms});
  CHECK_FALSE(meter.is_stalled());
}

TEST_CASE("without the kernel's run delays, waiting for a core is a stall") {
  watched_thread thread;
  thread.has_run_delay = false;
  thread.waits_for_core(99ms);
  CHECK_FALSE(thread.meter.is_stalled());
  thread.waits_for_core(1ms);
  CHECK(thread.meter.is_stalled());
  CHECK_FALSE(thread.meter.is_starved());
}

TEST_CASE("a handler with a thread for blocking needs one sample, unless it is runnable") {
  watched_thread blocked{true}, looping{true};
  blocked.blocks(100ms);
  CHECK(blocked.meter.is_stalled());
  CHECK(blocked.samples == 1);
  looping.runs(174ms);
  CHECK_FALSE(looping.meter.is_stalled());
  looping.runs(1ms);
  CHECK(looping.meter.is_stalled());
}

TEST_CASE("a handler that may be waiting for a starved thread's lock gets ten times the limit") {
  watched_thread thread;
  thread.meter.allow_for_lock_waits();
  thread.blocks(999ms);
  CHECK_FALSE(thread.meter.is_stalled());
  thread.blocks(1ms);
  CHECK(thread.meter.is_stalled());
  CHECK(thread.samples == 40);
}

}  // namespace stall_meter_test
