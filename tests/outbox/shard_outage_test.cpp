// SPDX-License-Identifier: BSD-3-Clause
// A shard that is down stops only the messages that need it.
#include "planted_fault.hpp"

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/activity.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>
#include <coppice/runtime/store/shards/router_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct parcel {
  static constexpr std::string_view name = "shards.parcel";
  int to = 0;
  static constexpr auto key = &parcel::to;
  using reply = done;
};
struct expect_parcel {
  static constexpr std::string_view name = "shards.expect";
  int to = 0;
  static constexpr auto key = &expect_parcel::to;
  using reply = done;
};
struct leaflet {
  static constexpr std::string_view name = "shards.leaflet";
  using reply = done;
};
struct parcel_count {
  int parcels = 0;
};
struct observations {
  std::multiset<int> handled;
  int running = 0, most_running = 0, leaflets = 0;
  bool throws = false, is_full = false;
};

class paper_bin : public actor<leaflet> {
 public:
  explicit paper_bin(observations* seen) : seen_(*seen) {}
  done on(const leaflet&) {
    ++seen_.leaflets;
    return {};
  }

 private:
  observations& seen_;
};

struct customs_check {
  static constexpr std::string_view name = "shards.customs";
  int of = 0;
  using reply = done;
};
struct silent_customs : actor<customs_check> {
  result<done> on(const customs_check&) { return error{errc::timeout, "the office is closed"}; }
};
class importer : public durable<parcel_count, parcel, activity_result<customs_check>> {
 public:
  importer(observations* seen, activity_ref<customs_check> checks)
      : seen_(*seen), checks_(std::move(checks)) {}
  done on(const parcel& x) {
    start_activity(*this, checks_, customs_check{x.to});
    return {};
  }
  done on(const activity_result<customs_check>& x) {
    seen_.handled.insert(x.request.of);
    return {};
  }

 private:
  observations& seen_;
  const activity_ref<customs_check> checks_;
};

class locker : public durable<parcel_count, parcel, expect_parcel> {
 public:
  explicit locker(observations* seen) : seen_(*seen) {}
  done on(const parcel& x) {
    ++change().parcels;
    seen_.handled.insert(x.to);
    return {};
  }
  done on(const expect_parcel& x) {
    remind_after(*this, "due", 20s, parcel{x.to});
    return {};
  }

 private:
  observations& seen_;
};

/// Takes 100 ms, and passes the parcel on if it has a ref.
class courier : public actor<interleaved<parcel>> {
 public:
  courier(observations* seen, ref<parcel> next) : seen_(*seen), next_(std::move(next)) {}
  task<result<done>> on(const parcel& x) {
    seen_.most_running = std::max(seen_.most_running, ++seen_.running);
    auto driving = pause(100ms);
    co_await driving;
    --seen_.running;
    if (!next_) {
      seen_.handled.insert(x.to);
      co_return done{};
    }
    auto asked = ask(next_, x, 500ms);
    const auto outcome = co_await asked;
    co_return seen_.throws ? outcome.value() : outcome;
  }

 private:
  observations& seen_;
  const ref<parcel> next_;
};

/// Answers reads, and refuses writes while it is full.
class small_disk : public actor<interleaved<store::change>, interleaved<store::look>> {
 public:
  small_disk(observations* seen, store::address to) : seen_(*seen), to_(std::move(to)) {}
  task<result<store::written>> on(const store::change& c) {
    if (seen_.is_full && !c.confirms) co_return error{errc::limit, "the store is full"};
    auto asked = ask(to_, c, 1h);
    const auto outcome = co_await asked;
    co_return outcome;
  }
  task<result<store::record>> on(const store::look& l) {
    auto asked = ask(to_, l, 1h);
    const auto found = co_await asked;
    co_return found;
  }

 private:
  observations& seen_;
  const store::address to_;
};

constexpr int parcel_total = 90;

std::size_t shard_of_actor(const std::string& group, std::int64_t key) {
  return store::shard_of_record("s/" + group + '/' + std::to_string(key), 3);
}
std::size_t shard_of_partition(const std::string& queue, int key) {
  return shard_of_actor(queue, detail::partition_for(std::to_string(key)));
}

struct depot {
  explicit depot(bool can_be_full = false) {
    planted_fault::apply_to(run.system());
    shards.connect(run);
    if (can_be_full) add_small_disk(1);
    start();
  }
  void add_small_disk(std::size_t shard) {
    detail::core& home = detail::core_of(run.system());
    detail::durable_registry& registry = detail::durable_registry::of(home);
    std::vector<store::address> engines = registry.shards().each;
    engines[shard] = run.system().spawn<small_disk>({.id = "disk"}, &seen, engines[shard]);
    const auto is_down = [this, shard](std::size_t i) { return i == shard && seen.is_full; };
    registry.use_shards(home, store::start_routers(run.system(), engines, is_down));
  }
  void start() {
    tree.emplace(run.system(), "depot", [this](children& top) {
      const auto options = [](const char* id) {
        return queue_options{.id = id, .retry = {1s, 1s, 4}, .max_in_flight = 2};
      };
      lockers = top.keyed<locker>({.id = "lockers", .capacity = 100}, &seen);
      keyless = top.queue<leaflet>("keyless", top.add<paper_bin>("bin", &seen));
      chained = top.queue<leaflet>(options("chained"), keyless);
      importers = top.keyed<importer>(
          "importers", &seen,
          top.activity<customs_check>(options("checks"), top.add<silent_customs>("customs")));
      direct = top.queue<parcel>(options("direct"), lockers);
      plain = top.queue<parcel>(options("plain"), top.add<courier>("a", &seen, ref<parcel>{}));
      relayed = top.queue<parcel>(options("relayed"),
                                  top.keyed<courier>("b", &seen, ref<parcel>{lockers}));
    });
    run.advance(3s);
  }
  void send_all(const ref<parcel>& to) {
    for (int i = 0; i < parcel_total; ++i) run.send(to, parcel{i});
  }
  template <class Predicate>
  int unhandled(const Predicate& is_expected) const {
    int expected = 0, missing = 0;
    for (int i = 0; i < parcel_total; ++i) {
      expected += is_expected(i);
      missing += is_expected(i) && !seen.handled.contains(i);
    }
    REQUIRE(expected > 10);
    return missing;
  }
  int unhandled_after_repair(std::size_t shard) {
    shards.shard_outage(shard, false);
    run.advance(30s);
    return unhandled([](int) { return true; });
  }

  observations seen;
  testing::executor run;
  testing::memory_store shards{{.max_latency = 1ms, .shards = 3}};
  ref<parcel, expect_parcel> lockers;
  ref<parcel> direct, plain, relayed, importers;
  ref<leaflet> keyless, chained;
  std::optional<supervised_tree> tree;
};

int delayed_by_outage(std::size_t down) {
  depot d;
  d.shards.shard_outage(down, true);
  d.send_all(d.direct);
  d.run.advance(5s);
  const int delayed = d.unhandled([down](int key) {
    return shard_of_partition("direct", key) != down && shard_of_actor("lockers", key) != down;
  });
  d.run.advance(15min);
  CHECK(d.unhandled_after_repair(down) == 0);
  CHECK(d.seen.handled.size() == parcel_total);
  return delayed;
}

}  // namespace

TEST_CASE("a queue delivers to durable actors unless they or their partition are down") {
  for (std::size_t down = 0; down < 3; ++down) CHECK(delayed_by_outage(down) == 0);
  const planted_fault planted{&detail::fault_switches::bypass_silent_shards};
  CHECK(delayed_by_outage(1) > 0);
}

TEST_CASE("a full shard delays only the messages that need it") {
  depot d{true};
  d.seen.is_full = true;
  d.send_all(d.direct);
  d.run.advance(5s);
  CHECK(d.unhandled([](int key) {
    return shard_of_partition("direct", key) != 1 && shard_of_actor("lockers", key) != 1;
  }) == 0);
  d.seen.is_full = false;
  CHECK(d.unhandled_after_repair(1) == 0);
}

TEST_CASE("actors that wait for their shard leave room for the group's other keys") {
  depot d;
  for (const std::size_t down : {1U, 2U}) {
    d.shards.shard_outage(down, true);
    d.run.advance(1s);
    int waiting = 0;
    for (int i = 0; i < 600; ++i) {
      const auto outcome = d.run.ask(d.lockers, parcel{i + 1'000 * static_cast<int>(down)}, 100ms);
      if (shard_of_actor("lockers", i + 1'000 * static_cast<int>(down)) != down) REQUIRE(outcome);
      else waiting += outcome.error().code() == errc::timeout;
    }
    CHECK(waiting > 25);
    CHECK(waiting <= 75);
    d.shards.shard_outage(down, false);
    d.run.advance(1s);
  }
}

TEST_CASE("one-way messages wait for their shard while the group has room") {
  depot d;
  d.shards.shard_outage(1, true);
  d.run.advance(1s);
  for (int key = 0, sent = 0; sent < 60; ++key)
    if (shard_of_actor("lockers", key) == 1) {
      d.run.send(d.lockers, parcel{key});
      ++sent;
    }
  d.run.advance(1s);
  d.unhandled_after_repair(1);
  CHECK(d.seen.handled.size() == 60);
}

TEST_CASE("an activity keeps its limit of attempts while an unrelated shard is down") {
  depot d;
  d.shards.shard_outage(1, true);
  d.send_all(d.importers);
  d.run.advance(20s);
  CHECK(d.seen.handled.size() > 10);
  CHECK(d.unhandled_after_repair(1) == 0);
}

TEST_CASE("a queue without keys feeds the reachable partitions of another one without delay") {
  depot d;
  d.shards.shard_outage(1, true);
  d.run.advance(2s);
  for (int i = 0; i < 1'600; ++i) d.run.send(d.chained, leaflet{});
  d.run.advance(20s);
  const int soon = d.seen.leaflets;
  CHECK(soon > 200);
  CHECK(soon < 1'600);
  d.run.advance(3min);
  CHECK(d.seen.leaflets == soon);
  d.unhandled_after_repair(1);
  CHECK(d.seen.leaflets == 1'600);
}

TEST_CASE("partitions that lose their shard return their permits, and max_in_flight holds") {
  depot d;
  d.send_all(d.plain);
  d.run.advance(500ms);
  d.shards.shard_outage(1, true);
  d.run.advance(8s);
  CHECK(d.unhandled([](int key) { return shard_of_partition("plain", key) != 1; }) == 0);
  CHECK(d.unhandled_after_repair(1) == 0);
  CHECK(d.seen.handled.size() == parcel_total);
  CHECK(d.seen.most_running == 2);
}

TEST_CASE("a message without a key avoids the partitions of a shard that is down") {
  depot d;
  d.shards.shard_outage(1, true);
  d.run.advance(2s);
  for (int i = 0; i < 700; ++i) REQUIRE(d.run.ask(d.keyless, leaflet{}));
}

TEST_CASE("a handler's timeouts during a shard's outage make no dead letters") {
  depot d;
  SUBCASE("it returns them") {}
  SUBCASE("it throws them") { d.seen.throws = true; }
  d.shards.shard_outage(2, true);
  d.send_all(d.relayed);
  d.run.advance(2min);
  CHECK(d.unhandled([](int key) {
    return shard_of_partition("relayed", key) != 2 && shard_of_actor("lockers", key) != 2;
  }) == 0);
  CHECK(d.unhandled_after_repair(2) == 0);
}

TEST_CASE("a process that starts while a shard is down fires the other shards' reminders") {
  depot d;
  for (int i = 0; i < parcel_total; ++i) REQUIRE(d.run.ask(d.lockers, expect_parcel{i}));
  const std::size_t down = shard_of_actor("lockers.inbox", 0) == 1 ? 2 : 1;
  d.shards.shard_outage(down, true);
  d.shards.crash(d.run, d.tree.value());
  d.start();
  CHECK(d.tree.value().up());
  d.run.advance(20s);
  CHECK(d.unhandled([down](int key) { return shard_of_actor("lockers", key) != down; }) == 0);
  CHECK(d.unhandled_after_repair(down) == 0);
  CHECK(d.seen.handled.size() == parcel_total);
}
