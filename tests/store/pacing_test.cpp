// SPDX-License-Identifier: BSD-3-Clause
// The pacing rule, with a model of a store's timing.
#include <coppice/runtime/store/pacing_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <vector>

using namespace std::chrono_literals;
using namespace coppice::store::pacing;

namespace {

/// It executes one page at a time, for jobs that always have work.
struct timed_store {
  struct job {
    duration overdue{};
    page_size size{8, 1'000};
    time_point next{};
    std::uint64_t rows = 0;
  };

  /// Returns the jobs' share of the time.
  double run(duration time) {
    const time_point since = now;
    duration used{};
    longest_page = {};
    while (now < since + time) {
      job& x = *std::ranges::min_element(jobs, {}, &job::next);
      const std::uint32_t rows = x.size.rows();
      const duration took = latency + rows * per_row;
      now = std::max(now, x.next) + took;
      const page last{x.next, now, rows, requests, x.overdue, share.has_page_after(x.next)};
      x.size.on_page(last);
      x.next = now + share.on_page(last);
      x.rows += rows;
      used += took;
      longest_page = std::max(longest_page, took);
    }
    return 1.0 * used / (now - since);
  }

  duration latency = 500us, per_row = 50us;
  demand requests = demand::busy;
  std::vector<job> jobs{job{}};
  time_share share;
  time_point now{};
  duration longest_page{};
};

doctest::Approx about(double share) { return doctest::Approx(share).epsilon(0.01); }

}  // namespace

TEST_CASE("background jobs together take a quarter of a busy store's time, and each progresses") {
  for (const unsigned count : {1U, 2U, 5U}) {
    timed_store store;
    store.jobs.resize(count);
    CHECK(store.run(1min) == about(0.25));
    for (const timed_store::job& x : store.jobs) CHECK(x.rows > 100'000 / count);
    CHECK(store.longest_page < 3ms);
  }
}

TEST_CASE("a job takes all of an idle store, and yields when requests return") {
  timed_store store;
  store.requests = demand::idle;
  CHECK(store.run(10s) == about(1));
  CHECK(store.longest_page > 8ms);
  store.requests = demand::busy;
  CHECK(store.run(1s) == about(0.25));
  store.run(1s);
  CHECK(store.longest_page < 3ms);
}

TEST_CASE("an idle node leaves half of the time to its peers, and keeps its pages short") {
  timed_store store;
  store.requests = demand::unknown;
  CHECK(store.run(10s) == about(0.5));
  CHECK(store.longest_page < 3ms);
}

TEST_CASE("a job's share grows as it falls behind, but stays bounded after a week of downtime") {
  timed_store store;
  store.jobs[0].overdue = 2s;
  CHECK(store.run(10s) == about(0.5));
  store.jobs[0].overdue = 168h;
  CHECK(store.run(10s) == about(0.75));
  store.jobs.push_back({.next = store.now});
  CHECK(store.run(10s) == about(0.75));
  CHECK(store.longest_page < 10ms);
  store.jobs[0].overdue = 0s;
  store.run(1s);
  CHECK(store.run(10s) == about(0.25));
}

TEST_CASE("pages get longer while a job loses ground, and shorter once it catches up") {
  timed_store store;
  for (int i = 0; i < 100; ++i, store.jobs[0].overdue += 200ms) store.run(200ms);
  CHECK(store.longest_page > 8ms);
  CHECK(store.longest_page < 20ms);
  for (int i = 0; i < 50; ++i, store.jobs[0].overdue -= 10ms) store.run(200ms);
  CHECK(store.longest_page < 5ms);  // four smallest pages, and one step of growth
}

TEST_CASE("pages grow on a store with a high latency, and shrink when that ends") {
  timed_store store;
  store.run(1s);
  store.latency = 80ms;
  store.run(30s);
  CHECK(store.longest_page == 80ms + 1'000 * store.per_row);
  store.latency = 500us;
  store.run(10s);
  store.run(1s);
  CHECK(store.longest_page < 3ms);
}

TEST_CASE("a page that has waited out an outage causes neither a long pause nor long pages") {
  timed_store store;
  store.latency = 1h;
  store.run(1ms);
  CHECK(store.jobs[0].next - store.now == longest_pause);
  store.latency = 500us;
  store.run(10s);
  CHECK(store.longest_page < 3ms);
}
