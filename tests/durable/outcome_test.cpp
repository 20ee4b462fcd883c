// SPDX-License-Identifier: BSD-3-Clause
// What the caller of a durable or keyed actor is told is true.
#include "queue_stage.hpp"

using namespace groups_tools;
using namespace coppice;

namespace {

struct value {
  int n = 0;
};
enum class step : std::uint8_t {
  read,
  add,
  after_save,
  after_erase,
  slow_erase,
  pass_on,
  crash,
  relay,
  relay_later
};
struct order {
  static constexpr std::string_view name = "outcome.order";
  int at = 0;
  step what = step::read;
  int hops = 0;
  static constexpr auto key = &order::at;
  using reply = value;
};
struct shared {
  ref<order> group;
  std::optional<result<value>> continued;
};

class counter : public durable<value, order> {
 public:
  explicit counter(shared* with) : with_(with) {}
  void started() {
    if (key().starts_with('-')) throw std::runtime_error{"it cannot start"};
  }
  task<result<value>> on(const order& o) {
    if (o.what == step::relay && o.hops > 0) {
      auto asked = ask(with_->group, order{1 - o.at, step::relay, o.hops - 1}, 2s);
      auto answer = co_await asked;
      co_return answer;
    }
    if (o.what == step::read || o.what == step::relay) co_return state();
    if (o.what == step::crash) throw std::runtime_error{"a crash"};
    value& mine = change();
    if (o.what == step::after_erase || o.what == step::slow_erase) erase();
    if (o.what == step::relay_later)
      ask(with_->group, order{1, step::relay, 1}, 2s).then([this](result<value> answer) {
        with_->continued = std::move(answer);
      });
    if (o.what == step::after_save) {
      auto saved = commit(*this);
      co_await saved;
    } else if (o.what == step::relay_later || o.what == step::slow_erase) {
      auto working = pause(100ms);
      co_await working;
    }
    ++mine.n;
    if (o.what == step::pass_on) {
      auto counted = commit(*this);
      co_await counted;
      co_return error{errc::overloaded, "a dependency is busy"};
    }
    co_return mine;
  }

 private:
  shared* with_;
};

struct counters : service, shared {
  void start() {
    plant([this](children& top) {
      group = top.keyed<counter>({.id = "counters", .capacity = 100}, static_cast<shared*>(this));
      guarded = top.guard("guard", group);
    });
  }
  int read() { return run.ask(group, order{})->n; }
  ref<order> guarded;
};

struct upload {
  static constexpr std::string_view name = "outcome.upload";
  int at = 0;
  std::string text{};
  static constexpr auto key = &upload::at;
  using reply = done;
};
class archive : public durable<upload, upload> {
 public:
  done on(const upload& u) {
    change().text += u.text;
    return {};
  }
};

struct two_pages {
  std::string front, back;
};
struct fill_page {
  static constexpr std::string_view name = "outcome.fill_page";
  bool is_back = false;
  std::size_t bytes = 0;
  int at = 0;
  static constexpr auto key = &fill_page::at;
  static constexpr bool idempotent = true;
  using reply = done;
};
class leaflet : public durable<two_pages, fill_page> {
 public:
  done on(const fill_page& f) {
    (f.is_back ? change().back : change().front).assign(f.bytes, 'x');
    return {};
  }
};

}  // namespace

TEST_CASE("a change through the reference from change() is stored after a save or an erase") {
  for (const step how : {step::after_save, step::after_erase}) {
    counters c;
    c.start();
    CHECK(c.run.ask(c.group, order{0, how})->n == 1);
    c.stop();
    c.start();
    CHECK(c.read() == 1);
  }
}

TEST_CASE("an erase in a turn that still runs is not committed with the turns before it") {
  counters c;
  c.start();
  c.store.holds = true;
  for (const step s : {step::add, step::add, step::slow_erase}) c.run.send(c.group, order{0, s});
  c.run.run_until_idle();
  c.store.write_always();
  c.run.run_until_idle();
  counters after_kill;
  after_kill.store.all = c.store.all;
  after_kill.start();
  CHECK(after_kill.read() == 2);
}

TEST_CASE("an error that a handler passes on keeps its code, and is not retried as unexecuted") {
  counters c;
  c.start();
  for (const auto& to : {c.group, c.guarded}) {
    const error told = c.run.ask(to, order{0, step::pass_on}).error();
    CHECK(told.code() == errc::overloaded);
    CHECK_FALSE(told.not_executed());
  }
  CHECK(c.read() == 2);
}

TEST_CASE("a request that waits for a commit ends when its actor's address does") {
  counters c;
  c.start();
  c.store.holds = true;
  auto asked = c.run.begin_ask(c.group, order{0, step::add}, 1h);
  c.run.run_until_idle();
  c.stop();
  c.run.run_until_idle();
  REQUIRE(asked.answered());
  CHECK_FALSE(asked.take().error().not_executed());
}

TEST_CASE("a request that comes back along its own call chain through a group is a cycle") {
  counters c;
  SUBCASE("in one process") {}
  SUBCASE("in a cluster") { c.join_cluster(); }
  c.start();
  CHECK(c.run.ask(c.group, order{0, step::relay, 1}, 10ms));
  CHECK(c.run.ask(c.group, order{0, step::relay, 2}, 10ms).error().code() == errc::cycle);
}

TEST_CASE("a request that comes back to an actor which does not wait for it is no cycle") {
  counters c;
  c.start();
  REQUIRE(c.run.ask(c.group, order{0, step::relay_later}));
  REQUIRE(c.until([&] { return c.continued.has_value(); }));
  CHECK(c.continued->has_value());
}

TEST_CASE("actors that cannot start make room for healthy ones") {
  counters c;
  c.start();
  for (int i = 1; i <= 100; ++i) c.run.send(c.group, order{-i});
  c.run.advance(1min);
  for (int i = 0; i < 200; ++i) REQUIRE(c.run.ask(c.group, order{i}));
}

TEST_CASE(
    "an actor that waits for its restart is not evicted with the events that it will replay") {
  counters c;
  c.start();
  c.store.holds = true;
  for (int i = 0; i < 50; ++i) c.run.send(c.group, order{0, step::add});
  c.run.send(c.group, order{0, step::crash});
  c.run.run_until_idle();
  c.store.write_always();
  for (int i = 1; i <= 200; ++i) REQUIRE(c.run.ask(c.group, order{i}));
  CHECK(c.read() == 50);
}

TEST_CASE("a message that is too large is not executed, opens no breaker, and uses its attempts") {
  service s;
  ref<upload> guarded;
  s.plant([&](children& top) {
    const auto archives = top.guard("inner", top.keyed<archive>("archives"));
    guarded = top.guard("outer", top.queue({.id = "jobs", .retry = {1s, 1s, 2}}, archives));
  });
  for (int i = 0; i < 12; ++i) {
    const error told = s.run.ask(guarded, upload{0, std::string(600'000, 'x')}).error();
    CHECK(told.code() == errc::limit);
    CHECK(told.not_executed());
  }
  for (int i = 0; i < 3; ++i) REQUIRE(s.run.ask(guarded, upload{0, std::string(400'000, 'x')}));
  s.run.advance(1min);
  CHECK(s.metric("handled_total") == 2);
  CHECK(s.metric("dead") == 1);  // the third would make the state too large
}

TEST_CASE("a guard retries a change that is too large, because the state can shrink meanwhile") {
  service s;
  ref<fill_page> direct, guarded;
  s.plant([&](children& top) {
    direct = top.keyed<leaflet>("leaflets");
    guarded = top.guard({.id = "guard", .retry = {1s, 1s, 2}}, direct);
  });
  REQUIRE(s.run.ask(direct, fill_page{.bytes = 700'000}));
  auto asked = s.run.begin_ask(guarded, fill_page{.is_back = true, .bytes = 700'000});
  s.run.advance(100ms);
  REQUIRE(s.run.ask(direct, fill_page{.bytes = 0}));
  s.run.advance(5s);
  CHECK(asked.take());
  CHECK(metrics::value(s.run.system(), "coppice_guard_repeats_total",
                       {{"guard", guarded.path()}}) == 1);
}

TEST_CASE(
    "a repeated request that changes nothing is committed, so its first copy cannot run later") {
  const auto ask_as_call_7 = [](counters& c, step what, bool repeated) {
    const auto wait = std::make_shared<detail::test_wait>();
    auto* const x = new detail::request_node<order>({0, what});
    x->until = 60'000;
    x->from(wait.get());
    detail::put_mark(*x, {.from = "beta", .number = 7, .oldest = 7, .repeated = repeated});
    detail_ref::get(c.group)->ask(x);
    REQUIRE(c.until([&] { return wait->answer != nullptr; }));
  };
  counters successor, paused;
  successor.join_cluster();
  successor.start();
  ask_as_call_7(successor, step::read, true);
  paused.store.all = successor.store.all;
  paused.join_cluster();
  paused.start();
  ask_as_call_7(paused, step::add, false);  // by now the handler would decide otherwise
  CHECK(paused.read() == 0);
}
