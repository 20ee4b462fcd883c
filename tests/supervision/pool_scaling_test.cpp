// SPDX-License-Identifier: BSD-3-Clause
// Pools whose size follows the load: `group_options::max_replicas`.
#include "offered_load.hpp"

#include <doctest/doctest.h>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>

#include <atomic>
#include <string>
#include <thread>
#include <vector>

using namespace coppice;
using namespace offered_load;

namespace {

detail::group_ref as_group(const ref<>& pool) {
  return detail_ref::make<detail::group_ref>(detail_ref::get(pool));
}

struct elastic_service : service {
  explicit elastic_service(std::uint64_t seed = 1, std::uint32_t max_copies = 64)
      : service(
            [max_copies](children& top, ledger* to) {
              return top.replicas<server>(
                  {.id = "pool", .replicas = 4, .max_in_flight = 1, .max_replicas = max_copies},
                  to);
            },
            seed) {
    book.service_time = 1s;
    deadline = 60s;
  }
  detail::group_state state() {
    return run.ask(as_group(receiver), detail::get_group_state{}).value();
  }
  std::size_t children_in_tree() {
    return rows(detail_ref::make<supervisor_ref>(detail_ref::get(receiver))).size();
  }
  /// How often the pool has grown after it had shrunk.
  int reversals() const {
    int found = 0;
    bool has_shrunk = false;
    for (const std::string& line : logged("the pool has")) {
      const bool shrinks = line.find("shrunk") != std::string::npos;
      found += has_shrunk && !shrinks;
      has_shrunk = shrinks;
    }
    return found;
  }
};

struct note {};
struct tally {
  int handled = 0;
  bool may_start = true;
};
class slow_reader : public actor<job, note> {
 public:
  explicit slow_reader(tally* t) : tally_(t) {
    if (!t->may_start) throw std::runtime_error{"no connection"};
  }
  task<result_of_job> on(const job&) {
    auto working = pause(1s);
    co_await working;
    co_return result_of_job{};
  }
  task<> on(const note&) {
    auto working = pause(20s);
    co_await working;
    ++tally_->handled;
  }

 private:
  tally* tally_;
};

struct reader_pool : stage::world {
  reader_pool() {
    open([this](children& top) {
      pool = top.replicas<slow_reader>(
          {.id = "pool", .replicas = 1, .max_in_flight = 1, .max_replicas = 4}, &counts);
    });
  }
  ~reader_pool() { stop(); }
  void burst() {
    for (int i = 0; i < 8; ++i) run.begin_ask(pool, job{}, 60s);
  }
  std::uint32_t copies() { return run.ask(as_group(pool), detail::get_group_state{})->copies; }

  tally counts;
  slow_reader::address pool;
};

/// Holds its thread until the test lets it go.
class blocker : public actor<job> {
 public:
  explicit blocker(stage::barrier* gate) : gate_(gate) {}
  result_of_job on(const job&) {
    gate_->pass();
    return {};
  }

 private:
  stage::barrier* gate_;
};

}  // namespace

TEST_CASE("a pool grows by half after each 100 ms of waiting, up to max_copies") {
  elastic_service s;
  s.burst(200);
  s.run.advance(50ms);
  std::vector<std::uint32_t> sizes;
  for (int step = 0; step < 9; ++step) {
    sizes.push_back(s.state().copies);
    s.run.advance(100ms);
  }
  CHECK(sizes == std::vector<std::uint32_t>{4, 6, 9, 14, 21, 32, 48, 64, 64});
  s.run.advance(4s);
  CHECK(s.success_share(priority::normal) == 1);
}

TEST_CASE("a wait of less than 100 ms does not grow a pool") {
  elastic_service s;
  s.book.service_time = 30ms;
  for (int round = 0; round < 20; ++round) {
    s.burst(12);
    s.run.advance(100ms);
  }
  CHECK(s.state().copies == 4);
}

TEST_CASE("a pool shrinks after a minute of idleness, and can grow again") {
  elastic_service s;
  for (int round = 0; round < 2; ++round) {
    s.burst(200);
    s.run.advance(59s);
    CHECK(s.children_in_tree() == 64);
    s.run.advance(8s);
    CHECK(s.state().copies == 4);
    CHECK(s.children_in_tree() == 4);
  }
  CHECK(s.success_share(priority::normal) == 1);
}

TEST_CASE("a pool shrinks under a light load, because the lowest free replica is preferred") {
  elastic_service s;
  s.burst(200);
  s.run.advance(5s);
  s.book.service_time = 20ms;
  s.offer(5, 70s);
  CHECK(s.state().copies == 4);
}

TEST_CASE("a pool does not flap under steady, stepped, sawtooth or bursty load") {
  const auto steady = [](elastic_service& s) { s.offer(15, 600s); };
  const auto stepped = [](elastic_service& s) {
    for (const double rate : {5, 15, 30, 15, 5}) s.offer(rate, 120s);
  };
  const auto sawtooth = [](elastic_service& s) {
    for (int step = 0; step < 100; ++step) s.offer(2 + 3 * (step % 10), 4s);
  };
  const auto bursty = [](elastic_service& s) {
    for (int round = 0; round < 15; ++round) {
      s.burst(30);
      s.offer(1, 30s);
    }
  };
  const std::vector<std::function<void(elastic_service&)>> loads{steady, stepped, sawtooth, bursty};
  for (std::size_t i = 0; i < loads.size(); ++i) {
    CAPTURE(i);
    elastic_service s{i + 1, 100};
    loads[i](s);
    s.run.advance(5s);
    CHECK(s.state().copies > 4);
    CHECK(s.reversals() == 0);
    CHECK(s.success_share(priority::normal) == 1);
  }
}

TEST_CASE("a pool does not grow while the scheduler's threads are saturated") {
  elastic_service s;
  s.burst(200);
  for (int step = 0; step < 50; ++step) {
    detail::core_of(s.run.system()).saturated_time += 10;
    s.run.advance(10ms);
  }
  CHECK(s.state().copies == 4);
  s.run.advance(200ms);
  CHECK(s.state().copies > 4);
}

TEST_CASE("the scheduler is saturated while all its workers run handlers" *
          doctest::test_suite("real_time")) {
  stage::barrier gate;
  coppice::system home{{.workers = 2, .spare_workers = 0}};
  const std::atomic<detail::tick>& saturated = detail::core_of(home).saturated_time;
  for (const char* id : {"a", "b"})
    outside{home}.send(home.spawn<blocker>({.id = id}, &gate), job{});
  REQUIRE(gate.wait_until_inside(2));
  const auto give_up_at = std::chrono::steady_clock::now() + stage::hang;
  const detail::tick before = saturated;
  while (saturated < before + 20 && std::chrono::steady_clock::now() < give_up_at)
    std::this_thread::yield();
  CHECK(saturated >= before + 20);
  gate.open();
}

TEST_CASE("a pool reports the replicas that its load needs, also beyond its limits") {
  elastic_service s{1, 8};
  s.book.service_time = 50ms;
  s.deadline = 1s;
  CHECK(s.state().wanted == 0);
  s.offer(800, 6s);
  CHECK(s.state().copies == 8);
  CHECK(s.state().wanted.value() == doctest::Approx(40).epsilon(0.2));
  CHECK(s.goodput(3s, 6s) >= 0.9 * 160);
  s.run.advance(65s);
  CHECK(s.state().wanted == 0);
}

TEST_CASE("a surplus replica handles its one-way events before it is stopped") {
  reader_pool p;
  p.burst();
  p.run.advance(55s);
  REQUIRE(p.copies() == 4);
  for (int i = 0; i < 12; ++i) p.run.send(p.pool, note{});
  p.run.advance(15s);
  CHECK(p.copies() == 1);
  p.run.advance(300s);
  CHECK(p.counts.handled == 12);
  CHECK(p.rows(detail_ref::make<supervisor_ref>(detail_ref::get(p.pool))).size() == 1);
}

TEST_CASE("a pool stops growing while its new replicas cannot start") {
  reader_pool p;
  p.counts.may_start = false;
  p.burst();
  p.run.advance(2s);
  CHECK(p.copies() == 2);
  p.run.advance(90s);
  CHECK(p.rows(detail_ref::make<supervisor_ref>(detail_ref::get(p.pool))).size() == 1);
}

TEST_CASE("a pool that has grown starts from `copies` after a restart, and stops cleanly") {
  elastic_service s;
  s.burst(200);
  s.run.advance(500ms);
  stage::kill(s.receiver);
  s.run.advance(3s);
  CHECK(s.children_in_tree() == 4);
  s.burst(200);
  s.run.advance(300ms);
  s.stop();
  s.run.advance(10s);
  CHECK(s.ended().starts_with("shutdown"));
}

TEST_CASE("max_copies is refused where it cannot work") {
  const auto failure_of = [](const children::builder& build) {
    stage::world w;
    w.open(build);
    return w.ended();
  };
  const auto pool = [](const group_options& spec) {
    return [spec](children& top) { top.replicas<server>(spec, nullptr); };
  };
  CHECK(failure_of(pool({.id = "p", .max_replicas = 4})).find("requires `max_in_flight`") !=
        std::string::npos);
  CHECK(failure_of(pool({.id = "p", .replicas = 4, .max_in_flight = 1, .max_replicas = 3}))
            .find("choose 4 (`replicas`) to 1000") != std::string::npos);
  CHECK(failure_of([](children& top) {
          top.keyed<server>({.id = "p", .max_replicas = 4}, nullptr);
        }).find("`max_replicas`") != std::string::npos);
}
