// SPDX-License-Identifier: BSD-3-Clause
// One actor in the whole cluster: here alone, and as several nodes see it.
#include <coppice/runtime/node/storage/node_store_private.hpp>
#include <coppice/runtime/single/lease_format_private.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include "durable_stage.hpp"
#include "scratch.hpp"

#include <coppice/actors/time.hpp>

using namespace groups_tools;

namespace {

struct books {
  std::uint64_t term = 0;  // the newest that has asked
  std::int64_t day = 0;
  int rounds = 0;
};
struct charge_all {
  static constexpr std::string_view name = "single.charge_all";
  std::int64_t day = 0;
  std::uint64_t term = 0;
  using reply = books;
};
/// Charges once a day, and refuses who has been replaced.
class bills : public coppice::durable<books, charge_all> {
 public:
  coppice::result<books> on(const charge_all& c) {
    if (c.term < state().term) return coppice::error{coppice::errc::failed, "another has begun"};
    change().term = c.term;
    if (c.day > state().day) {
      change().day = c.day;
      ++change().rounds;
    }
    return state();
  }
};

struct tick {};
class nightly : public coppice::singleton_actor<tick> {
 public:
  explicit nightly(coppice::ref<charge_all> to) : bills_(std::move(to)) {}
  void started() { send_every(1min, tick{}); }
  void on(const tick&) {
    const auto today = std::chrono::floor<std::chrono::days>(coppice::wall_time(*this));
    ask(bills_, charge_all{today.time_since_epoch().count(), fencing_token(*this)}, 30s)
        .then([](const coppice::result<books>&) {});
  }

 private:
  coppice::ref<charge_all> bills_;
};

struct get_term {
  static constexpr std::string_view name = "single.get_term";
  using reply = books;
};
class fenced : public coppice::singleton_actor<get_term> {
 public:
  books on(const get_term&) { return {fencing_token(*this)}; }
};

struct progress {
  int starts = 0, asked = 0;
};
struct how_far {
  static constexpr std::string_view name = "single.how_far";
  using reply = progress;
};
class reader : public coppice::durable<progress, how_far, tick> {
 public:
  void started() { ++change().starts; }
  progress on(const how_far&) {
    ++change().asked;
    return state();
  }
  void on(const tick&) {}
};

struct begin_waits {};
class resuming : public coppice::actor<begin_waits> {
 public:
  explicit resuming(int* resumed) : resumed_(resumed) {}
  void started() { send_after(1ms, begin_waits{}); }
  coppice::task<> on(begin_waits) {
    if (std::exchange(*resumed_, 0) < 0) throw std::runtime_error{"the first instance fails"};
    for (;;) {
      auto moment = pause(1ms);
      co_await moment;
      ++*resumed_;
    }
  }

 private:
  int* resumed_;
};

}  // namespace

TEST_CASE("a single runs unasked, and what it asks knows its term") {
  stage here;
  here.store.write_always();
  coppice::ref<charge_all> to;
  here.plant([&](coppice::children& top) {
    to = top.singleton<bills>("bills");
    top.singleton<nightly>("nightly", to);
  });
  here.run.advance(49h);
  const auto now = here.run.ask(to, charge_all{0, UINT64_MAX}, 1s);
  REQUIRE(now);
  CHECK((now->rounds == 3 || now->rounds == 4));  // by when the first day began
  CHECK_FALSE(here.run.ask(to, charge_all{1'000'000, 1}, 1s));
}

TEST_CASE("a durable single starts unasked, and goes on with its state") {
  static_assert(std::is_same_v<coppice::singleton_ref<reader>, coppice::ref<how_far>>);
  stage here;
  here.store.write_always();
  coppice::ref<how_far> one;
  here.plant([&](coppice::children& top) { one = top.singleton<reader>("reader"); });
  here.run.advance(1s);
  CHECK(here.store.all.all().contains("s/reader/0"));
  for (int i = 1; i <= 2; ++i) {
    const auto far = here.run.ask(one, how_far{}, 1s);
    REQUIRE(far);
    CHECK(far->starts == 1);
    CHECK(far->asked == i);
  }
}

TEST_CASE("a node without peers creates no store for its terms, and uses one that exists" *
          doctest::test_suite("real_time")) {
  const tools::scratch folder;
  const coppice::node_options options{.name = "site", .data = folder.path / "site.db"};
  const auto next_term = [&options] {
    coppice::ref<get_term> job;
    coppice::node here{options,
                       [&job](coppice::children& top) { job = top.singleton<fenced>("job"); }};
    REQUIRE(here.start());
    return here.outside().ask(job, get_term{}, 60s).value().term;
  };
  const std::uint64_t ahead = 2 * next_term();
  CHECK_FALSE(std::filesystem::exists(options.data));
  {
    coppice::node here{options, [](coppice::children& top) { top.singleton<bills>("bills"); }};
    REQUIRE(here.start());
    const auto store =
        coppice::detail::durable_registry::of(coppice::detail::core_of(here.system())).open_store();
    const coppice::store::change lease{"c/site/old", 0, coppice::detail::encode_lease({{}, ahead})};
    REQUIRE(here.outside().ask(store, lease, 60s));
  }
  CHECK(next_term() == ahead + 1);
  CHECK(next_term() == ahead + 2);
}

TEST_CASE("nodes on several machines need a store that all of them reach") {
  coppice::cluster_config c;
  for (const char* address : {"10.0.0.1:7101", "10.0.0.2:7101", "10.0.0.2:7102"})
    c.nodes.push_back({.address = address});
  CHECK(coppice::store_objection(c).find("are on 2 machines") != std::string::npos);
  c.store.url = "etcd://10.0.0.1:2379";
  CHECK(coppice::store_objection(c).empty());
  c.store.url.clear();
  for (coppice::node_config& n : c.nodes) n.address = "127.0.0.1:7101";
  CHECK(coppice::store_objection(c).empty());
}

TEST_CASE("a suspended handler does not resume after the lease, even before its node notices") {
  namespace internal = coppice::detail;
  internal::lease_time now = 1;
  int resumed = -1;
  stage here;
  here.store.write_always();
  internal::core& home = internal::core_of(here.run.system());
  here.run.system().spawn<internal::lease_manager>(
      {.id = internal::lease_manager::id}, internal::durable_registry::of(home).open_store(), 5'000,
      internal::lease_clock{[&now] { return now; }}, nullptr);
  here.plant([&](coppice::children& top) { top.singleton<resuming>("job", &resumed); });
  // A group that starts with peers would wait for them, so only the second instance has a lease.
  internal::context_of(home).nodes = 2;
  here.run.advance(1'025ms);
  REQUIRE(std::exchange(resumed, 0) > 0);

  now += 6'000;
  here.run.advance(4ms);
  CHECK(resumed == 0);
  here.run.advance(1s);
  CHECK(resumed > 0);  // its successor
}
