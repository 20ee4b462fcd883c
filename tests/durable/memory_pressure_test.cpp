// SPDX-License-Identifier: BSD-3-Clause
// What groups, mailboxes and caches do near the memory limit.
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/memory_pressure.hpp>
#include <coppice/actors/priority.hpp>
#include <coppice/runtime/durable/rows/row_cache_private.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include "durable_stage.hpp"

#include <atomic>
#include <set>
#include <string>
#include <string_view>

using namespace groups_tools;
using coppice::done;
using coppice::errc;
using coppice::detail::memory_pressure;

namespace {

struct touch {
  static constexpr std::string_view name = "memory.touch";
  int id = 0;
  bool sets_timer = false;
  static constexpr auto key = &touch::id;
  using reply = done;
};
struct urgent {
  int id = 0;
  static constexpr auto key = &urgent::id;
  static constexpr auto priority = coppice::priority::critical;
  using reply = done;
};
struct poke {
  int id = 0;
  static constexpr auto key = &poke::id;
};
struct timer_due {};
struct no_state {
  int unused = 0;
};

template <class Base>
class tracked : public Base {
 public:
  explicit tracked(std::set<int>* active) : active_(active) {}
  ~tracked() { active_->erase(id_); }
  done on(const touch& x) {
    active_->insert(id_ = x.id);
    if (x.sets_timer) this->send_after(1min, timer_due{});
    return {};
  }
  done on(const urgent&) { return {}; }
  void on(const poke&) {}
  void on(const timer_due&) {}

 private:
  std::set<int>* active_;
  int id_ = -1;
};

struct relay : coppice::actor<touch> {
  explicit relay(coppice::ref<touch> next) : to(std::move(next)) {}
  coppice::task<coppice::result<done>> on(const touch& x) {
    auto asking = ask(to, x, 1s);
    auto reply = co_await asking;
    co_return reply;
  }
  coppice::ref<touch> to;
};

struct upload {
  std::string bytes = std::string(600'000, 'x');
  using reply = done;
};
struct slow_receiver : coppice::actor<upload> {
  coppice::task<done> on(const upload&) {
    auto working = pause(1s);
    co_await working;
    co_return done{};
  }
};

struct active_keys {
  std::set<int> stored_keys, plain_keys;
};
struct limited_site : active_keys, stage {
  coppice::ref<touch, urgent, poke> stored, plain;
  coppice::ref<touch> jobs, relayed_jobs, plain_jobs;
  coppice::ref<upload> single, pool;

  limited_site() {
    store.write_always();
    plant([this](coppice::children& top) {
      stored = top.keyed<tracked<coppice::durable<no_state, touch, urgent, poke, timer_due>>>(
          "stored", &stored_keys);
      plain =
          top.keyed<tracked<coppice::actor<touch, urgent, poke, timer_due>>>("plain", &plain_keys);
      constexpr coppice::retry_options twice{1s, 1s, 2};
      jobs = top.queue<touch>({.id = "jobs", .retry = twice}, stored);
      relayed_jobs = top.queue({.id = "relayed", .retry = twice}, top.add<relay>("relay", stored));
      plain_jobs = top.queue<touch>("plain-jobs", plain);
      single = top.add<slow_receiver>("single");
      pool = top.replicas<slow_receiver>({.id = "pool", .replicas = 1, .max_in_flight = 1});
    });
  }
  void press(memory_pressure level) {
    coppice::detail::core& home = coppice::detail::core_of(run.system());
    home.memory = level;
    home.reclaimers.run();
    run.run_until_idle();
  }
};

}  // namespace

TEST_CASE("memory pressure passivates the oldest durable actors before any that lose state") {
  limited_site s;
  for (const int id : {1, 2, 3, 4, 1}) {
    REQUIRE(s.run.ask(s.stored, touch{id}));
    REQUIRE(s.run.ask(s.plain, touch{id}));
    s.run.advance(2ms);
  }
  s.run.advance(1min);
  s.press(memory_pressure::moderate);
  CHECK(s.stored_keys == std::set{1, 3, 4});
  CHECK(s.plain_keys == std::set{1, 2, 3, 4});
  s.press(memory_pressure::high);
  CHECK(s.plain_keys == std::set{1, 3, 4});
}

TEST_CASE("lasting pressure spares a plain actor that was used within a minute") {
  limited_site s;
  REQUIRE(s.run.ask(s.plain, touch{1}));
  REQUIRE(s.run.ask(s.stored, touch{1}));
  for (int second = 0; second < 100; ++second) {
    REQUIRE(s.run.ask(s.plain, touch{2}));
    s.press(second % 2 == 0 ? memory_pressure::high : memory_pressure::critical);
    REQUIRE(s.plain_keys == (second < 60 ? std::set{1, 2} : std::set{2}));
    REQUIRE(s.stored_keys.empty());
    s.run.advance(1s);
  }
}

TEST_CASE("under critical pressure a request replaces no plain actor that is in use") {
  limited_site s;
  REQUIRE(s.run.ask(s.plain, touch{0}));
  s.run.advance(30s);
  for (int id = 1; id < 64; ++id) REQUIRE(s.run.ask(s.plain, touch{id}));
  s.press(memory_pressure::critical);
  CHECK_FALSE(s.run.ask(s.plain, touch{100}));
  s.run.advance(31s);
  CHECK(s.run.ask(s.plain, touch{100}));
  CHECK_FALSE(s.run.ask(s.plain, touch{101}));
  CHECK(s.plain_keys.size() == 64);
  CHECK_FALSE(s.plain_keys.contains(0));
}

TEST_CASE("under critical pressure a message that cannot be refused does not grow a plain group") {
  limited_site s;
  for (int id = 0; id < 64; ++id) REQUIRE(s.run.ask(s.plain, touch{id}));
  s.press(memory_pressure::critical);
  SUBCASE("a one-way message") { s.run.send(s.plain, poke{100}); }
  SUBCASE("a critical request") { CHECK(s.run.ask(s.plain, urgent{100})); }
  s.run.advance(1ms);
  CHECK_FALSE(s.plain_keys.contains(0));
  CHECK(s.plain_keys.contains(1));
}

TEST_CASE("under critical pressure a queue drains into plain actors, whose group does not grow") {
  limited_site s;
  s.press(memory_pressure::critical);
  for (int id = 0; id < 200; ++id) {
    REQUIRE(s.run.ask(s.plain_jobs, touch{id}));
    s.run.advance(10ms);
    REQUIRE(s.plain_keys.contains(id));
  }
  CHECK(s.plain_keys.size() == 64);
}

TEST_CASE("memory pressure spares an actor until its timer has fired") {
  limited_site s;
  REQUIRE(s.run.ask(s.stored, touch{1, true}));
  s.press(memory_pressure::critical);
  CHECK(s.stored_keys.contains(1));
  s.run.advance(61s);
  s.press(memory_pressure::critical);
  CHECK(s.stored_keys.empty());
}

TEST_CASE("under critical pressure a group grows only for work that must not be refused") {
  limited_site s;
  s.press(memory_pressure::critical);
  for (int id = 0; id < 64; ++id) REQUIRE(s.run.ask(s.stored, touch{id, id != 5}));
  CHECK(s.run.ask(s.stored, touch{100, true}));
  CHECK_FALSE(s.stored_keys.contains(5));

  const auto refused = s.run.ask(s.stored, touch{101});
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code() == errc::overloaded);
  CHECK(s.run.ask(s.stored, touch{0}));
  s.run.send(s.stored, touch{102, true});
  CHECK(s.until([&s] { return s.stored_keys.contains(102); }));
  CHECK(s.run.ask(s.stored, urgent{104}));
}

TEST_CASE("a queued message waits out critical pressure without using its attempts") {
  limited_site s;
  for (int id = 0; id < 64; ++id) REQUIRE(s.run.ask(s.stored, touch{id, true}));
  s.press(memory_pressure::critical);
  REQUIRE(s.run.ask(s.jobs, touch{100}));
  REQUIRE(s.run.ask(s.relayed_jobs, touch{101}));
  s.run.advance(30s);
  s.press(memory_pressure::critical);
  CHECK(s.stored_keys.size() == 64);
  s.press(memory_pressure::none);
  s.run.advance(5s);
  CHECK(s.stored_keys.size() == 66);
}

TEST_CASE("a partition that has dropped its cache reads its messages again") {
  coppice::detail::number_set gone;
  coppice::detail::block_log blocks{"q/", gone};
  coppice::detail::block_log::pieces rows;
  coppice::detail::block_log::taken message;
  blocks.enqueue({.number = 1, .body = "x"});
  blocks.commit(rows);
  REQUIRE(blocks.take(1, message));
  blocks.drop_cache();
  CHECK_FALSE(blocks.take(1, message));
  REQUIRE(blocks.where(1) == rows[0].key);
  blocks.has_read(rows[0].value, rows);
  CHECK(blocks.take(1, message));
}

TEST_CASE("under critical pressure a backlog accepts no further large request, and drains") {
  limited_site s;
  for (const auto& receiver : {s.single, s.pool}) {
    s.press(memory_pressure::high);
    for (int i = 0; i < 3; ++i) s.run.begin_ask(receiver, upload{});
    auto accepted = s.run.begin_ask(receiver, upload{});
    s.run.run_until_idle();
    s.press(memory_pressure::critical);

    const auto refused = s.run.ask(receiver, upload{});
    REQUIRE_FALSE(refused);
    CHECK(refused.error().code() == errc::overloaded);
    CHECK(refused.error().message().find("memory limit") != std::string::npos);
    CHECK(find_cause(coppice::detail::cause_kind::low_memory, refused.error().why()));
    REQUIRE(s.until([&accepted] { return accepted.answered(); }));
    CHECK(accepted.take());
    CHECK(s.run.ask(receiver, upload{}));
  }
}

TEST_CASE("a cache of table rows shrinks under memory pressure") {
  std::atomic<std::size_t> bytes{0};
  coppice::detail::row_cache cache{bytes};
  cache.put({"old", std::string(100'000, 'x')});
  CHECK(cache.find("old") != nullptr);
  cache.put({"new", "x"}, memory_pressure::moderate);
  CHECK(cache.find("old") == nullptr);
  CHECK(cache.find("new") != nullptr);
}
