// SPDX-License-Identifier: BSD-3-Clause
// Which node deletes expired idempotency keys, and what the nodes report while none does.
#include <coppice/actors/metrics.hpp>
#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/key_sweep_private.hpp>
#include <coppice/runtime/durable/key_sweeper_private.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>

#include "deletion_checker.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

namespace {

void add_key(store::table& to, std::int64_t expiry) {
  const std::string path = "/g/a/" + std::to_string(to.last_version()) + '/';
  to.write({detail::key_at_time('i' + path, expiry), 0, "reply"});
  to.write({detail::key_at_time("x/", expiry) + path, 0, "listed"});
}

/// Three nodes. Those from `first_user` on use the store.
struct sweeping_cluster {
  using node = testing::simulated_node;

  explicit sweeping_cluster(testing::memory_store_options how = {.max_latency = 2ms},
                            std::size_t first_user = 0)
      : store(how),
        run{{.nodes = {"alpha", "beta", "gamma"}, .on_start = [this, first_user](node& n) {
               store.connect(n);
               detail::core& home = detail::core_of(n.system());
               if (n.index() >= first_user)
                 detail::sweep_keys_of(home, detail::durable_registry::of(home).shards());
             }}} {
    checker.on_change = [this](const store::change& c) { deletions += c.pieces.size() / 2; };
    run.start();
  }

  /// The keys expire at equal intervals, from `first` after the start of the simulation.
  void add_keys(int count, milliseconds first, milliseconds interval, std::size_t shard = 0) {
    for (int i = 0; i < count; ++i)
      add_key(store.records_of_shard(shard), (start + first + i * interval) / 1ms);
  }
  std::size_t keys(std::size_t shard = 0) {
    return store.records_of_shard(shard).read({{}, UINT32_MAX, "i/", "i0"}).rows.size();
  }
  double overdue(std::size_t on) {
    run.run_on(on, [](node& n) {
      detail::core& home = detail::core_of(n.system());
      detail::background_work::of(home).update_gauges(home);
    });
    return metrics::value(run[on].system(), "coppice_background_overdue_seconds",
                          {{"task", "idempotency_keys"}})
        .value_or(-1);
  }
  void jump(std::size_t of, milliseconds by) {
    run.run_on(of, [by](node& n) { n.run().wall_time(n.run().wall_time() + by); });
  }
  /// Keeps the others from the store until alpha has begun to delete.
  void let_alpha_sweep() {
    for (const char* const other : {"beta", "gamma"}) store.outage(other, true);
    REQUIRE(run.advance_until([this] { return deletions > 0; }, 10s));
    for (const char* const other : {"beta", "gamma"}) store.outage(other, false);
  }

  const std::chrono::system_clock::duration start =
      testing::executor{}.wall_time().time_since_epoch();
  testing::memory_store store;
  testing::simulation run;
  milliseconds tolerated_lead{0};  ///< of a trusted clock
  deletion_checker checker{store, [this] { return run.now() + tolerated_lead; }};
  std::size_t deletions = 0;  ///< of keys, with repeats
};

/// The pure rule of one process, with its I/O.
struct sweeping_process {
  void run(store::table& records, detail::tick now) {
    if (now < next) return;
    const detail::key_sweep::conditions at{now, now, true, true};
    const auto step = sweep.take(records.read(sweep.question(at, page)).rows, at);
    for (const store::change& deletion : step.deletions) records.write(deletion);
    ++reads;
    deleted += step.keys;
    next = now + step.wait;
  }

  std::uint32_t page = 100;
  detail::key_sweep sweep{3'600'000, page};
  detail::tick next = 0;
  std::size_t reads = 0, deleted = 0;
};

}  // namespace

TEST_CASE("one node deletes the keys, also a backlog after downtime") {
  // With 1, alpha has no durable group, as a node without the role.
  for (const std::size_t first_user : {0U, 1U}) {
    sweeping_cluster c{{.max_latency = 2ms}, first_user};
    c.add_keys(5'000, -9min, 1ms);
    c.add_keys(200, 0s, 100ms);
    c.run.advance(2s);
    CHECK(c.overdue(2) > 9 * 60);
    c.run.advance(20s);
    CHECK(c.keys() == 0);
    CHECK(c.deletions < 5'300);
    CHECK(c.overdue(2) < 8);
  }
}

TEST_CASE("another node takes over the deletion of keys") {
  sweeping_cluster c;
  c.add_keys(250, 0s, 100ms);
  c.add_keys(1, 1h, 0s);
  c.let_alpha_sweep();
  SUBCASE("from a dead node") { c.run.end(0, testing::crash::powered_off); }
  SUBCASE("from a drained node") { c.run.shut_down(0); }
  SUBCASE("from a paused node") { c.run.stall(0, 1min); }
  SUBCASE("from a node that is cut off from the store") { c.store.outage("alpha", true); }
  SUBCASE("from a node whose clock is not trusted") { c.jump(0, 2h); }
  SUBCASE("or not, if its own clock is slightly ahead") { c.jump(1, c.tolerated_lead = 4s); }
  c.run.advance(27s - c.run.now());
  CHECK(c.keys() == 1);
  CHECK(c.deletions < 275);
}

TEST_CASE("the age of overdue keys rises while no node deletes them") {
  sweeping_cluster c;
  c.add_keys(100, 5s, 1ms);
  c.run.advance(2s);
  CHECK(c.overdue(0) == 0);
  SUBCASE("in an outage") {
    c.store.outage(true);
    c.run.advance(23s);
    c.store.outage(false);
  }
  SUBCASE("while one clock is behind, so that none is trusted") {
    c.jump(1, -2h);
    c.run.advance(23s);
    c.jump(1, 2h);
  }
  CHECK(c.keys() == 100);
  CHECK(c.overdue(0) == doctest::Approx(20).epsilon(0.01));
  c.run.advance(20s);
  CHECK(c.keys() == 0);
  CHECK(c.overdue(0) == 0);
}

TEST_CASE("a stalled shard delays only its own keys, and is reported") {
  sweeping_cluster c{{.max_latency = 2ms, .shards = 3}};
  for (std::size_t i = 0; i < 3; ++i) c.add_keys(100, 0s, 1ms, i);
  c.store.shard_outage(0, true);
  c.run.advance(15s);
  CHECK(c.keys(1) + c.keys(2) == 0);
  CHECK(c.overdue(1) > 13);
  c.store.shard_outage(0, false);
  c.run.advance(8s);
  CHECK(c.keys(0) == 0);
}

TEST_CASE("the sweep keeps up on a store whose requests take 100 ms") {
  sweeping_cluster c{{.max_latency = 100ms, .batching = testing::store_batching{}}};
  c.add_keys(10'000, 0s, 2ms);  // the smallest pages would delete 30 keys a second
  c.run.advance(25s);
  CHECK(c.keys() == 0);
}

TEST_CASE("a node without requests takes a store that has other users only half of the time") {
  sweeping_cluster c;
  detail::core& home = detail::core_of(c.run[0].system());
  detail::paced_job job{home, 0};
  const auto pause_after_100_ms = [&](bool with_request) {
    milliseconds pause{0};
    c.run.advance(2s);
    c.run.run_on(0, [&](auto&) { job.begin_page(detail::paced_job::writes); });
    c.run.advance(100ms);
    c.run.run_on(0, [&](auto&) {
      if (with_request) detail::background_work::of(home).note_request(home.clock.now());
      pause = job.end_page();
    });
    return pause.count();
  };
  CHECK(pause_after_100_ms(true) == 300);
  CHECK(pause_after_100_ms(false) == 100);
}

TEST_CASE("a new process waits five minutes before it believes that keys are hours overdue") {
  constexpr detail::tick start = 30'000'000;
  store::table records;
  add_key(records, 1);
  sweeping_process booted;
  for (detail::tick now = start; now < start + 310'000; now += 1'000) {
    booted.run(records, now);
    if (now == start + 299'000) CHECK(booted.deleted == 0);
  }
  CHECK(booted.deleted == 1);
}

TEST_CASE("without keys that expire, a process reads once in five minutes") {
  store::table records;
  add_key(records, 86'400'000);
  sweeping_process idle;
  for (detail::tick now = 0; now < 3'600'000; now += 1'000) idle.run(records, now);
  CHECK(idle.reads == 12);
}

TEST_CASE("a process takes over from one that deletes keys, but falls ever further behind") {
  store::table records;
  for (int i = 0; i < 1'500; ++i) add_key(records, std::int64_t{100} * i);
  sweeping_process slow{.page = 1}, fast{.next = 20'000};
  for (detail::tick now = 0; now < 155'000; now += 500) {
    slow.run(records, now);
    fast.run(records, now);
    if (now == 60'000) CHECK(fast.deleted == 0);
  }
  CHECK(records.all().empty());
}

TEST_CASE("a sweep resumes after release 0.5 has swept, and finds a key that was committed late") {
  store::table records;
  for (int i = 0; i < 1'000; ++i) add_key(records, std::int64_t{100} * i);
  sweeping_process own;
  for (detail::tick now = 0; now < 105'000; now += 500) {
    own.run(records, now);
    if (now == 40'000) add_key(records, 5);
    if (now != 20'000) continue;
    // Release 0.5 deletes all expired keys, whatever other nodes do.
    detail::key_sweep older{300'000, 1};
    const detail::key_sweep::conditions at{now, now + 400};
    const auto step = older.take(records.read(older.question(at, 1'000)).rows, at);
    for (const store::change& deletion : step.deletions) records.write(deletion);
  }
  CHECK(own.deleted < 1'001);
  CHECK(records.all().empty());
}
