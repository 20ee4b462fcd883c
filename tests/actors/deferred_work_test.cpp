// SPDX-License-Identifier: BSD-3-Clause
// End-of-slice work on real workers, which defer it while other jobs are ready.
#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/actors/system.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "eventually.hpp"

using namespace std::chrono_literals;
using namespace coppice;
using tools::eventually;

namespace {

/// Counts writes and flushes like a connection. Only one worker writes.
struct output_buffer final : detail::after_slice {
  void write(detail::tick now) {
    ++written;
    if (!std::exchange(registered, true)) detail::this_worker.put_off(*this, now);
  }
  void slice_ended() noexcept override {
    registered = false;
    ++flushes;
    flushed = written.load();
  }

  std::atomic<int> written{0}, flushed{0}, flushes{0};
  bool registered = false;
};

struct act {
  std::function<void(detail::tick now)> body;
  std::vector<ref<act>> then{};  ///< each runs `next`
  std::function<void(detail::tick now)> next{};
};

class performer : public actor<act> {
 public:
  void on(const act& a) {
    for (const ref<act>& other : a.then) send(other, act{a.next});
    a.body(cell_->now());
  }
};

}  // namespace

TEST_CASE("the output of actors that are ready together is flushed together, and completely") {
  constexpr int writers = 1'000;
  output_buffer output;
  coppice::system home{{.workers = 1, .spare_workers = 0}};
  act fan_out{[](detail::tick) {}, {}, [&](detail::tick now) { output.write(now); }};
  for (int i = 0; i < writers; ++i) fan_out.then.push_back(home.spawn<performer>({.id = "writer"}));

  outside{home}.send(home.spawn<performer>({.id = "first"}), std::move(fan_out));

  REQUIRE(tools::eventually_equals([&] { return output.flushed.load(); }, writers));
  CHECK(output.flushes < writers / 2);
  CHECK(output.flushes > 4);
}

TEST_CASE("deferred output does not wait for a handler that blocks, even in a system that slept") {
  output_buffer output;
  std::atomic<bool> overdue{false}, has_ended{false};
  coppice::system home{{.workers = 1, .spare_workers = 0}};
  detail::core_of(home).overdue.add(&overdue, [&] { overdue = true; });
  const auto blocks = home.spawn<performer>({.id = "blocks"});
  const auto writes = home.spawn<performer>({.id = "writes"});
  REQUIRE(eventually([&] { return detail::core_of(home).clock.asleep(); }));
  overdue = false;

  outside{home}.send(writes,
                     act{[&](detail::tick now) { output.write(now); },
                         {blocks},
                         [&](detail::tick) {
                           CHECK(eventually([&] { return overdue || output.flushed == 1; }));
                           has_ended = true;
                         }});

  CHECK(eventually([&] { return has_ended && output.flushed == 1; }));
  detail::core_of(home).overdue.remove(&overdue);
}
